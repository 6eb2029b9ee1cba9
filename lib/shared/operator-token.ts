/** The claims by which Convex recognizes an operator's token in standalone mode. The issuer is a name and is never fetched. */
export const OPERATOR_ISSUER = "https://operator.holdfast.invalid";
export const OPERATOR_AUDIENCE = "convex";

/** The audit log's name for anyone who has the operator key, on the screens or over the API. */
export const OPERATOR_KEY_ACTOR = "operator key";
