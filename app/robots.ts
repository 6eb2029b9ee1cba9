import type { MetadataRoute } from "next";

/** Search engines have the site's pages. The areas behind the sign-in and the API are nothing to list. */
export default function robots(): MetadataRoute.Robots {
  // Rules match by prefix: a bare "/app" would also block the short link /apple.
  const screens = ["/app", "/ops"].flatMap((path) => [`${path}$`, `${path}/`, `${path}?`]);
  return { rules: { userAgent: "*", allow: "/", disallow: [...screens, "/api/"] } };
}
