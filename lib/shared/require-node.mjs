// Ends the process on an older Node than package.json allows, because npm only warns. Earlier releases have a Brotli
// decoder that lets a server's response execute code (CVE-2026-111497). Any old Node must be able to parse this file.
const OLDEST = "26.12.1";

if (process.versions.node.localeCompare(OLDEST, "en", { numeric: true }) < 0) {
  process.stderr.write(
    `holdfast: this is Node ${process.versions.node}; upgrade to Node ${OLDEST} or later\n`,
  );
  process.exit(1);
}
