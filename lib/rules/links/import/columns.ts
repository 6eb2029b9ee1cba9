/**
 * The columns that can be imported. Each is recognized by its label, or by the headers in other shorteners' and
 * Holdfast's own exports.
 */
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
  title: { label: "Title", headers: ["title", "linktitle"] },
  tags: { label: "Tags", headers: ["tags", "tag"] },
  createdAt: {
    label: "Created",
    headers: ["createdat", "created", "createdon", "createddate", "creationdate", "datecreated", "timestamp"],
  },
  active: { label: "Active", headers: ["isactive", "enabled", "status"] },
  expiresAt: {
    label: "Expiry",
    headers: [
      "expires",
      "expiresat",
      "expiresatms",
      "expireson",
      "expirydate",
      "expiration",
      "expirationdate",
      "validuntil",
    ],
  },
  expiredTarget: { label: "Target after expiry", headers: ["expiredtarget", "expiredurl", "expirationurl"] },
  cap: { label: "Click cap", headers: ["cap", "capunits", "clicklimit", "maxclicks", "maxvisits"] },
  overCapTarget: { label: "Target over the click cap", headers: ["overcaptarget", "targetoverthecap"] },
  forwardQuery: { label: "Forward query", headers: ["forwardquery"] },
} as const;

export type Field = keyof typeof COLUMNS;
export const FIELDS = Object.keys(COLUMNS) as Field[];

/** The field of each column, or null for a column that is ignored. */
export type ColumnMapping = readonly (Field | null)[];

const normalize = (name: string): string => name.toLowerCase().replaceAll(/[^\p{L}\p{N}]/gu, "");

const FIELD_OF_HEADER = new Map(
  FIELDS.flatMap((field) =>
    [COLUMNS[field].label, ...COLUMNS[field].headers].map((name) => [normalize(name), field] as const),
  ),
);

/** Matches headers regardless of case, spacing and punctuation. */
export function guessMapping(header: readonly string[]): ColumnMapping {
  const names = header.map(normalize);
  const mapping = names.map((name) => FIELD_OF_HEADER.get(name) ?? null);
  // An ambiguous header is used only for a field that is still missing: "Link" is the short link at Bitly, but the
  // target in a plain list.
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

/** The headers that identify the exports of shorteners that forward a visitor's query, and have no column for that. */
const FORWARDING_EXPORTS = {
  shlink: ["shortcode", "shorturl", "longurl"],
  dub: ["shortlink", "destinationurl"],
};

export function forwardsQueries(header: readonly string[]): boolean {
  const names = new Set(header.map(normalize));
  return Object.values(FORWARDING_EXPORTS).some((known) => known.every((name) => names.has(name)));
}

/** A column as the file names it, or by its position if it has no header. */
export function columnName(header: readonly string[], index: number): string {
  return header[index] === "" ? `unnamed column ${index + 1}` : `column "${header[index]}"`;
}

export function hasCodeColumn(mapping: ColumnMapping): boolean {
  return mapping.some((field) => field === "code" || field === "shortLink" || field === "customLink");
}

/** Why links cannot be read with this mapping, or null. */
export function mappingError(mapping: ColumnMapping): string | null {
  if (!mapping.includes("target"))
    return 'The target column is missing. Expected a header such as "Target", "Destination URL" or "Long URL".';
  const twice = FIELDS.find((field) => mapping.indexOf(field) !== mapping.lastIndexOf(field));
  return twice === undefined ? null : `More than one column maps to "${COLUMNS[twice].label}". Keep one.`;
}
