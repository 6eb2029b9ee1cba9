/**
 * Imported for its effect, before the sign-in library: that one reads the environment as it is loaded, which on some
 * hosts is before instrumentation.ts runs.
 */
import { signInVariables, normalizedOrigins } from "../../providers/kinde/environment.ts";

Object.assign(process.env, normalizedOrigins(process.env), signInVariables(process.env));
