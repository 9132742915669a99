// Compose's syntax for variables. Compose itself fills them in for a deployment. This tells which variables a text
// uses, and what it would be with other values, which a rollback must know without the compose file.

export type Values = Readonly<Record<string, string>>;

interface Reference {
  readonly name: string;
  /** Such as `:-`. Empty for a plain reference. */
  readonly operator: string;
  readonly argument: readonly Part[];
}

type Part = string | Reference;

/** As in Compose, an unset variable without a default is empty. */
export const interpolate = (template: string, values: Values): string => render(parse(template), values);

/** One name for each reference, so a name may repeat. */
export const namesIn = (template: string): string[] => namesOf(parse(template));

export const valueIn = (values: Values, name: string): string | undefined =>
  Object.hasOwn(values, name) ? values[name] : undefined;

export const isVariableName = (name: string): boolean => /^[A-Za-z_]\w*$/.test(name);

const namesOf = (parts: readonly Part[]): string[] =>
  parts.flatMap((part) => (typeof part === 'string' ? [] : [part.name, ...namesOf(part.argument)]));

const render = (parts: readonly Part[], values: Values): string =>
  parts.map((part) => (typeof part === 'string' ? part : resolve(part, values))).join('');

function resolve({ name, operator, argument }: Reference, values: Values): string {
  const value = valueIn(values, name);
  const isPresent = operator.startsWith(':') ? Boolean(value) : value !== undefined;
  if (operator.endsWith('+')) return isPresent ? render(argument, values) : '';
  if (operator.endsWith('-') && !isPresent) return render(argument, values);
  return value ?? '';
}

function parse(template: string): Part[] {
  const parts: Part[] = [];
  const token = /\$(?:\$|(?<bare>[A-Za-z_]\w*)|\{(?<braced>[A-Za-z_]\w*)(?<operator>:?[-+?]|(?=\})))/g;
  let from = 0;
  for (let match = token.exec(template); match !== null; match = token.exec(template)) {
    const { bare, braced, operator = '' } = match.groups ?? {};
    parts.push(template.slice(from, match.index));
    if (braced !== undefined) {
      const end = closingBrace(template, token.lastIndex);
      parts.push({ name: braced, operator, argument: parse(template.slice(token.lastIndex, end)) });
      token.lastIndex = end + 1;
    } else parts.push(bare === undefined ? '$' : { name: bare, operator, argument: [] });
    from = token.lastIndex;
  }
  return [...parts, template.slice(from)];
}

function closingBrace(template: string, from: number): number {
  let depth = 1;
  for (let index = from; index < template.length; index++) {
    if (template[index] === '{') depth += 1;
    if (template[index] === '}') depth -= 1;
    if (depth === 0) return index;
  }
  return template.length;
}
