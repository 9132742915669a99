// Quotes text as one word of a shell command. It uses no backslash, so fish and csh read it as sh does.

export const shellWord = (word: string): string =>
  /^[\w@%+:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`;
