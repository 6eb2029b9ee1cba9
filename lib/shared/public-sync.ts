/** The engine's path for the browser sockets that the web server relays. The server never relays a path that the client chose. */
export const PUBLIC_SYNC_PATH = "/public/sync";
