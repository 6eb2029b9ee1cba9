/** Builds the terms for finding a customer by prefix search. */

/**
 * The maximum number of words of a name that are indexed. Indexing several words lets a search match a word other than
 * the first. Each further word doubles a name's terms.
 */
const WORDS_MAX = 4;

/** Search terms are truncated to this length, because a pagination cursor contains a term and must fit in a URL. */
const STORED_LENGTH_MAX = 100;

interface Named {
  readonly name: string;
  readonly email: string | null;
  readonly externalId?: string | undefined;
}

/** Plain equivalents of letters that Unicode normalization does not decompose. */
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

/** Removes case and accents. */
export function foldLetters(text: string): string {
  return text
    .normalize("NFKD")
    .toLowerCase()
    .replaceAll(/[\u0300-\u036F]/g, "")
    .replaceAll(/\P{ASCII}/gu, (letter) => PLAIN_LETTERS[letter] ?? letter);
}

/** Normalizes text for search, so that case, accents, double quotes, parentheses and repeated spaces are ignored. */
export function normalizeSearchText(text: string): string {
  return foldLetters(text)
    .replaceAll(/["“”„«»()]/g, "")
    .replaceAll(/\s+/g, " ")
    .trim();
}

export function searchTermsOf({ name, email, externalId }: Named): string[] {
  const words = normalizeSearchText(name).split(" ");
  // A search can leave out any of the first words, so "ann studio" finds "Ann Müller Studio".
  const optional = words.splice(0, Math.min(WORDS_MAX, words.length) - 1);
  const names = optional.reduceRight(
    (ends, word) => [...ends.map((end) => `${word} ${end}`), ...ends],
    [words.join(" ")],
  );
  const address = normalizeSearchText(email ?? "");
  // A domain is typed with or without its "@".
  const domains = /@([^@]+)$/.exec(address) ?? [];
  const terms = [...names, address, ...domains, normalizeSearchText(externalId ?? "")];
  return [...new Set(terms)].filter((term) => term !== "");
}

/** Truncates a term, or a search text, to the length that the index stores. */
export function indexedTermPrefix(term: string): string {
  return Array.from(term).slice(0, STORED_LENGTH_MAX).join("");
}
