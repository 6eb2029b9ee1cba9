FROM node:26-bookworm-slim AS build
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --no-audit --no-fund
COPY . .
# Pack the built app without its sources, and add the production dependencies at the lockfile's versions.
RUN npm pack --silent \
  && npm prune --omit=dev --no-audit --no-fund \
  && tar -xzf holdfast-*.tgz \
  && mv node_modules package/

FROM node:26-bookworm-slim
COPY --from=build /src/package /opt/holdfast
RUN ln -s /opt/holdfast/scripts/holdfast.mjs /usr/local/bin/holdfast \
  && install -d -o node -g node -m 700 /data
# The image's "node" user, by number, so that an orchestrator can verify that it is not root.
USER 1000:1000
# Every command looks for its data in ./.holdfast, so the working directory is the volume.
WORKDIR /data
VOLUME /data
EXPOSE 3000
HEALTHCHECK --interval=15s --timeout=10s --start-period=2m \
  CMD ["node", "-e", "fetch('http://127.0.0.1:3000/api/health').then(({ ok }) => process.exit(ok ? 0 : 1))"]
ENTRYPOINT ["holdfast"]
CMD ["start", "--standalone", "--host", "0.0.0.0"]
