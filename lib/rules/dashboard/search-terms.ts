/** The texts by whose start a customer is found. */

/** Later words of a name are found too, up to this many. */
const WORDS_MAX = 4;

/** A page's cursor contains a term, and must fit in a URL. */
const STORED_LENGTH_MAX = 100;

interface Named {
  readonly name: string;
  readonly email: string | null;
  readonly externalId?: string | undefined;
}

/** Letters that Unicode does not decompose, as they are typed on a keyboard without them. */
const PLAIN_LETTERS: Readonly<Record<string, string>> = {
  ς: "σ",
  ł: "l",
  ø: "o",
  ı: "i",
  đ: "d",
  ð: "d",
  ħ: "h",
  ß: "ss",
  æ: "ae",
  œ: "oe",
  þ: "th",
};

/** Ignores case, accents, double quotes, parentheses and repeated spaces. */
export function foldText(text: string): string {
  return text
    .normalize("NFKD")
    .toLowerCase()
    .replaceAll(/[\u0300-\u036F]|["“”„«»()]/g, "")
    .replaceAll(/\P{ASCII}/gu, (letter) => PLAIN_LETTERS[letter] ?? letter)
    .replaceAll(/\s+/g, " ")
    .trim();
}

export function searchTermsOf({ name, email, externalId }: Named): string[] {
  const words = foldText(name).split(" ");
  const names = words.slice(0, WORDS_MAX).map((_, index) => words.slice(index).join(" "));
  const terms = [...names, foldText(email ?? ""), foldText(externalId ?? "")];
  return [...new Set(terms)].filter((term) => term !== "");
}

/** The part of a term, or of a search text, that the index holds. */
export function indexedPart(term: string): string {
  return Array.from(term).slice(0, STORED_LENGTH_MAX).join("");
}
