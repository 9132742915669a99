// Fills in placeholders such as {value}. Whatever a variable holds stays text: it is escaped for the place where it
// goes, so it can't add a parameter to a URL, a field to a form or a command to a script.

export type Variables = ReadonlyMap<string, string>;

/** `${name}` belongs to the shell. */
const placeholder = /(?<!\$)\{([A-Za-z_]\w*)\}/g;

export const placeholdersIn = (text: string): string[] => [...text.matchAll(placeholder)].map(([, name = '']) => name);

/** Braces around any other word stay, since JSON, awk and templates have their own. */
export function fill(text: string, variables: Variables, escape = (value: string): string => value): string {
  return text.replaceAll(placeholder, (whole, name: string) => {
    const value = variables.get(name);
    return value === undefined ? whole : escape(value);
  });
}

export const escapeForUrl = (value: string): string => encodeURIComponent(value.toWellFormed());

/** For the inside of a string. */
export const escapeForJson = (value: string): string => JSON.stringify(value).slice(1, -1);

export const escapeForXml = (value: string): string =>
  value.replaceAll(/[&<>"']/g, (sign) => `&#${sign.charCodeAt(0)};`);

/** Fills in every string, and the names of fields. */
export function fillJson(json: unknown, variables: Variables): unknown {
  if (typeof json === 'string') return fill(json, variables);
  if (Array.isArray(json)) return json.map((item) => fillJson(item, variables));
  if (typeof json !== 'object' || json === null) return json;
  const fields = Object.entries(json).map(([name, value]) => [fill(name, variables), fillJson(value, variables)]);
  return Object.fromEntries(fields);
}

/**
 * The command that runs the script. A value with special characters goes into a variable of the shell, and the script
 * only refers to that. So this shell never parses it, even where this function misjudges the quotes around it.
 * Undefined if such a value may stand in a here-document, where quotes mean something else.
 */
export function shellCommand(script: string, variables: Variables): string[] | undefined {
  const args: string[] = [];
  let followsHereDocument = false;
  const filled = script.replaceAll(placeholder, (whole, name: string, offset: number) => {
    const value = variables.get(name);
    if (value === undefined || /^\w[\w.-]*$/.test(value)) return value ?? whole;
    const before = script.slice(0, offset);
    followsHereDocument ||= /(?<!<)<<(?!<).*\n/s.test(before);
    const reference = `\${shoal_${args.push(value)}}`;
    const quote = openQuoteIn(before);
    if (quote === '"') return reference;
    return quote === "'" ? `'"${reference}"'` : `"${reference}"`;
  });
  if (followsHereDocument) return undefined;
  if (args.length === 0) return ['/bin/sh', '-c', filled];
  const assignments = args.map((_, index) => `shoal_${index + 1}=\${${index + 1}}`).join(' ');
  return ['/bin/sh', '-c', `${assignments}; set --; ${filled}`, 'sh', ...args];
}

/** The quote that is open at the end of this part of a script, if any. A substitution begins without one. */
function openQuoteIn(script: string): string | undefined {
  const open: string[] = [];
  for (let index = 0; index < script.length; index += 1) {
    const character = script.charAt(index);
    const innermost = open.at(-1);
    if (character === (innermost === '(' ? ')' : innermost)) open.pop();
    else if (innermost === "'" || innermost === '\n') continue;
    else if (character === '\\') index += 1;
    else if (character === '`' || (character === '(' && script[index - 1] === '$')) open.push(character);
    else if (innermost === '"') continue;
    else if (`"'(`.includes(character)) open.push(character);
    else if (character === '#' && script.charAt(index - 1).trim() === '') open.push('\n');
  }
  return open.at(-1);
}

/** Undefined if the text is no JSON. */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
