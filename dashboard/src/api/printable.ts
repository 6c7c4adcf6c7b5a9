// Every document of a member passes through here, so no page can show a character that hides or reorders text.

/** Control characters other than layout, and those that change the direction of text. */
const UNPRINTABLE = /(?![\t\n]|\r\n)[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/** A character by its number: `⟨U+202E⟩`. */
export function named(character: string): string {
  return `⟨U+${character.codePointAt(0)?.toString(16).toUpperCase().padStart(4, "0")}⟩`;
}

/** Parses JSON, and spells out the unprintable characters of its strings. */
export function parse(json: string) {
  return JSON.parse(json, (_, value) => (typeof value === "string" ? value.replace(UNPRINTABLE, named) : value));
}
