/** The most expired jobs that one request settles, and the most in one transaction of the sweeper. */
export const EXPIRE_BATCH_MAX = 50;
