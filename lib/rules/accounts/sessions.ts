/** A user's oldest session is dropped when a sign-in would exceed this, because most browsers never sign out. */
export const SESSIONS_PER_USER_MAX = 50;
