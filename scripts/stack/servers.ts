interface Server {
  stop(): Promise<unknown>;
}

/** Takes a server that is starting, and gives it back once it runs. */
export type Started = <Kind extends Server>(starting: Promise<Kind>) => Promise<Kind>;

/** Runs `work` and ends the servers that it had `started`, the newest first: also when one of them did not start. */
export async function withServers<T>(work: (started: Started) => Promise<T>): Promise<T> {
  const running: Server[] = [];
  try {
    return await work(async (starting) => {
      const server = await starting;
      running.push(server);
      return server;
    });
  } finally {
    for (const server of running.toReversed()) await server.stop();
  }
}
