/** What a column can hold, with the headers that other shorteners and our own export use for it. */
export const COLUMNS = {
  target: {
    label: "Target",
    headers: ["target", "targeturl", "destination", "destinationurl", "longurl", "longlink", "originalurl"],
  },
  code: { label: "Code", headers: ["code", "shortcode", "keyword", "slashtag", "slug", "alias", "backhalf"] },
  shortLink: { label: "Short link", headers: ["shortlink", "shorturl", "bitlink"] },
  customLink: {
    label: "Second short link",
    headers: ["customlink", "customlinks", "custombitlink", "custombitlinks"],
  },
  title: { label: "Title", headers: ["title"] },
  tags: { label: "Tags", headers: ["tags"] },
  createdAt: { label: "Created", headers: ["createdat", "created", "datecreated", "timestamp"] },
  active: { label: "Active", headers: ["active", "status"] },
  expiresAt: { label: "Expiry", headers: ["expiresat"] },
  expiredTarget: { label: "Target after expiry", headers: ["expiredtarget"] },
  cap: { label: "Click cap", headers: ["cap", "capunits"] },
  overCapTarget: { label: "Target over the cap", headers: ["overcaptarget"] },
  forwardQuery: { label: "Forward query", headers: ["forwardquery"] },
} as const;

export type Field = keyof typeof COLUMNS;
export const FIELDS = Object.keys(COLUMNS) as Field[];

/** The field of each column, or null for a column that is ignored. */
export type Mapping = readonly (Field | null)[];

/** Matches headers regardless of case, spacing and punctuation. */
export function guessMapping(header: readonly string[]): Mapping {
  const names = header.map((name) => name.toLowerCase().replaceAll(/[^\p{L}\p{N}]/gu, ""));
  const mapping = names.map(
    (name) => FIELDS.find((field) => COLUMNS[field].headers.some((known) => known === name)) ?? null,
  );
  // Vague headers only fill a gap: "Link" is the short link at Bitly, but the target in a plain list.
  const fill = (field: Field, name: string): void => {
    if (mapping.includes(field)) return;
    for (const [index, found] of names.entries()) if (found === name) mapping[index] ??= field;
  };
  fill("target", "url");
  if (mapping.includes("target") && !mapping.includes("code")) {
    for (const name of ["link", "source"]) fill("shortLink", name);
  }
  if (mapping.includes("code") || names.length === 1) fill("target", "link");
  return mapping;
}

export function hasCodes(mapping: Mapping): boolean {
  return mapping.some((field) => field === "code" || field === "shortLink" || field === "customLink");
}

/** Why links cannot be read with this mapping, or null. */
export function mappingError(mapping: Mapping): string | null {
  if (!mapping.includes("target"))
    return 'The target column is missing. Expected a header such as "Target", "Destination URL" or "Long URL".';
  const twice = FIELDS.find((field) => mapping.indexOf(field) !== mapping.lastIndexOf(field));
  return twice === undefined ? null : `More than one column maps to "${COLUMNS[twice].label}". Keep one.`;
}
