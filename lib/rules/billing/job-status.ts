/** How a job ended. The gate decides it, and the ledger explains entries with it. */
export type EndedStatus = "completed" | "failed" | "cancelled" | "capped" | "expired";
