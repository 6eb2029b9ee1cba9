/** Flags of one plan or customer. Every request reads the rows that hold them. */
export const FLAGS_MAX = 100;
/** Admission reads up to this many running jobs to count them. */
export const RUNNING_JOBS_MAX = 1_000;
