# Holdfast behind Caddy, which obtains and renews the TLS certificate. Settings go in .env, next to this file.
name: holdfast

services:
  holdfast:
    build: ..
    env_file: .env
    environment:
      KINDE_SITE_URL: https://${DOMAIN:?set DOMAIN in .env to the public host name}
      HOLDFAST_TRUSTED_PROXIES: "1"
    volumes:
      - data:/data
    init: true
    restart: unless-stopped
    # The supervisor gives each of its processes five seconds.
    stop_grace_period: 20s
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    # Rotates logs, which would otherwise fill the disk.
    logging: { driver: local }

  proxy:
    image: caddy:2
    environment:
      DOMAIN: ${DOMAIN}
    ports: ["80:80", "443:443"]
    volumes:
      - ./Caddyfile:/etc/caddy/Caddyfile:ro
      - certificates:/data
    restart: unless-stopped
    logging: { driver: local }

volumes:
  data:
  certificates:
