// Parses the rule of a Traefik router into the hosts and paths that it matches.

export interface Match {
  /** Empty if the rule matches any host, or hosts by a pattern. */
  readonly host: string;
  readonly path: string;
  readonly pathType: 'Prefix' | 'Exact';
}

type Call = readonly [matcher: string, argument: string];
/** The rule matches if all the calls of any one alternative do. */
type Alternatives = readonly (readonly Call[])[];

const ruleCharsMax = 4_096;
/** `&&` multiplies alternatives, so a short rule could have millions. */
const alternativesMax = 64;
const depthMax = 16;

/** What the rule matches, or what it has that an Ingress can't express. */
export function parseRule(rule: string): Match[] | string {
  if (rule.length > ruleCharsMax) return `is longer than ${ruleCharsMax} characters`;
  const tokens: readonly string[] = rule.match(/`[^`]*`|"[^"\\]*"|\w+|&&|\|\||\S/g) ?? [];
  if (tokens.includes('!')) return 'excludes some requests with `!`';
  const alternatives = parseTokens(tokens);
  if (alternatives === null) return `can't be read, or has more than ${alternativesMax} alternatives`;
  const matches = alternatives.map(matchOf);
  return matches.find((each) => typeof each === 'string') ?? matches.filter((each) => typeof each !== 'string');
}

function parseTokens(tokens: readonly string[]): Alternatives | null {
  let position = 0;

  function take(token: string): boolean {
    if (tokens[position] !== token) return false;
    position += 1;
    return true;
  }

  function anyOf(depth: number): Alternatives | null {
    const found: (readonly Call[])[] = [];
    do {
      const next = allOf(depth);
      if (next === null || found.length + next.length > alternativesMax) return null;
      found.push(...next);
    } while (take('||'));
    return found;
  }

  function allOf(depth: number): Alternatives | null {
    let found: Alternatives = [[]];
    do {
      const next = operand(depth);
      if (next === null || found.length * next.length > alternativesMax) return null;
      found = found.flatMap((left) => next.map((right) => [...left, ...right]));
    } while (take('&&'));
    return found;
  }

  /** In Traefik 2, a matcher takes several arguments, of which one must match. */
  function operand(depth: number): Alternatives | null {
    if (take('(')) {
      const inner = depth < depthMax ? anyOf(depth + 1) : null;
      return take(')') ? inner : null;
    }
    const matcher = tokens[position++] ?? '';
    if (!/^\w+$/.test(matcher) || !take('(')) return null;
    const calls: Call[][] = [];
    do {
      const argument = tokens[position++] ?? '';
      if (!/^[`"]./s.test(argument)) return null;
      calls.push([[matcher, argument.slice(1, -1)]]);
    } while (take(','));
    return take(')') ? calls : null;
  }

  const all = anyOf(0);
  return position === tokens.length ? all : null;
}

function matchOf(calls: readonly Call[]): Match | string {
  const named = (pattern: RegExp): Call[] => calls.filter(([matcher]) => pattern.test(matcher));
  const hosts = named(/^Host(Header|Regexp)?$/i);
  const paths = named(/^Path(Prefix)?$/i);
  const other = calls.find((call) => !hosts.includes(call) && !paths.includes(call));
  if (other !== undefined) return `selects requests by ${other[0]}`;
  if (hosts.length > 1 || paths.length > 1) return 'joins two hosts or two paths with &&';
  const [hostMatcher = '', host = ''] = hosts[0] ?? [];
  const [pathMatcher = 'PathPrefix', path = '/'] = paths[0] ?? [];
  if (!/^(\/(?!\.\.?(\/|$))[\w.~-]+)*\/?$/.test(path) || path === '')
    return 'has a path with other characters than letters, digits and ._~-';
  const isPattern = /regexp/i.test(hostMatcher) || host.includes('*');
  return {
    host: isPattern ? '' : host.toLowerCase(),
    path,
    pathType: /prefix/i.test(pathMatcher) ? 'Prefix' : 'Exact',
  };
}
