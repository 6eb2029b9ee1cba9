/**
 * Tokens of operators in standalone mode. The signing key is derived from the server secret, so there is no second secret to
 * store or back up. Convex has only the public key, and also checks that the token's session is still open.
 */
import { createECDH, hkdfSync } from "node:crypto";
import { errors, type JWK, jwtVerify, SignJWT } from "jose";
import { SECOND_MS } from "../../shared/durations.ts";
import { OPERATOR_AUDIENCE, OPERATOR_ISSUER, OPERATOR_SESSION_MS } from "../../shared/operator-token.ts";

const KEY_ID = "operator";

function deriveKeys(serverSecret: string): { publicKey: JWK; privateKey: JWK } {
  const scalar = Buffer.from(hkdfSync("sha256", serverSecret, "", "holdfast operator token", 32));
  // Clearing the top bit keeps the scalar below the order of the curve.
  scalar.writeUInt8(scalar.readUInt8(0) & 0x7f, 0);
  const curve = createECDH("prime256v1");
  curve.setPrivateKey(scalar);
  const point = curve.getPublicKey();
  const x = point.subarray(1, 33).toString("base64url");
  const y = point.subarray(33).toString("base64url");
  const publicKey = { kty: "EC", crv: "P-256", alg: "ES256", use: "sig", kid: KEY_ID, x, y };
  return { publicKey, privateKey: { ...publicKey, d: scalar.toString("base64url") } };
}

/** The value of HOLDFAST_OPERATOR_JWKS: the public key as a `data:` URI. It is not a secret. */
export function operatorJwks(serverSecret: string): string {
  const keys = JSON.stringify({ keys: [deriveKeys(serverSecret).publicKey] });
  return `data:application/json;base64,${Buffer.from(keys).toString("base64")}`;
}

export function signOperatorToken(serverSecret: string, sessionId: string, nowMs: number): Promise<string> {
  return new SignJWT({})
    .setProtectedHeader({ alg: "ES256", typ: "JWT", kid: KEY_ID })
    .setIssuer(OPERATOR_ISSUER)
    .setAudience(OPERATOR_AUDIENCE)
    .setSubject(sessionId)
    .setIssuedAt(Math.floor(nowMs / SECOND_MS))
    .setExpirationTime(Math.floor((nowMs + OPERATOR_SESSION_MS) / SECOND_MS))
    .sign(deriveKeys(serverSecret).privateKey);
}

/** Whether this server signed the token and it has not expired. Its session may still have ended. */
export async function isOperatorToken(serverSecret: string, token: string, nowMs: number): Promise<boolean> {
  try {
    await jwtVerify(token, deriveKeys(serverSecret).publicKey, {
      algorithms: ["ES256"],
      issuer: OPERATOR_ISSUER,
      currentDate: new Date(nowMs),
    });
    return true;
  } catch (error) {
    if (error instanceof errors.JOSEError) return false;
    throw error;
  }
}
