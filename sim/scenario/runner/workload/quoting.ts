// Shortens what an application has answered, for messages.

const quotedCharactersMax = 200;
const pageCharactersMax = 50_000;

/** On one line. */
export function quoted(text: string): string {
  const flat = text
    .slice(0, 10 * quotedCharactersMax)
    .trim()
    .replaceAll(/\s+/g, ' ');
  if (flat === '') return 'nothing';
  // A slice would keep the whole answer in memory.
  const start = Buffer.from(flat.slice(0, quotedCharactersMax)).toString();
  return `"${start}${flat.length > quotedCharactersMax ? '…' : ''}"`;
}

/** A page without its markup, whose beginning says nothing about an error. Any other text stays as it is. */
export function wordsOf(text: string): string {
  const start = text.slice(0, pageCharactersMax);
  const bodyAt = start.search(/<body\b/i);
  if (bodyAt === -1) return text;
  const visible = start.slice(bodyAt).replaceAll(/<(script|style|nav)\b.*?(<\/\1>|$)/gis, ' ');
  return visible.replaceAll(/<[^<>]*>/g, ' ');
}
