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
 * The command that runs the script. A value with special characters becomes an argument of the shell, and the script
 * only refers to it. So it is never parsed, even where this function misjudges the quotes around it.
 */
export function shellCommand(script: string, variables: Variables): string[] {
  const args: string[] = [];
  const filled = script.replaceAll(placeholder, (whole, name: string, offset: number) => {
    const value = variables.get(name);
    if (value === undefined || /^\w[\w.-]*$/.test(value)) return value ?? whole;
    const reference = `\${${args.push(value)}}`;
    const quote = openQuoteIn(script.slice(0, offset));
    if (quote === '"') return reference;
    return quote === "'" ? `'"${reference}"'` : `"${reference}"`;
  });
  return ['/bin/sh', '-c', filled, ...(args.length > 0 ? ['sh', ...args] : [])];
}

/** The quote that is open at the end of this part of a script, or an empty string. */
function openQuoteIn(script: string): string {
  let quote = '';
  for (let index = 0; index < script.length; index += 1) {
    const character = script[index];
    if (character === '\\' && quote !== "'") index += 1;
    else if (character === quote) quote = '';
    else if (quote === '' && (character === '"' || character === "'")) quote = character;
  }
  return quote;
}

/** Undefined if the text is no JSON. */
export function jsonIn(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
