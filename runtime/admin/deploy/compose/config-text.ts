// Parses the output of `docker compose config`. Only the YAML format includes the services' extension keys, but Go's
// YAML dialect differs from our parser's, and corrupts a few strings.

import { parse } from 'yaml';
import type { Tags } from 'yaml';
import { fieldsOf } from '../../../../cluster/objects/fields.ts';
import { unescaped } from '../translate/project.ts';
import type { Project } from '../translate/project.ts';

/**
 * Parses the YAML into a project. `askJson` returns the same project with `--format json`, and is called only if the
 * YAML may have corrupted a string.
 */
export async function parseConfig(yaml: string, askJson: () => Promise<string>): Promise<Project> {
  const readable = yaml
    // Normalize U+2028 and U+2029, because Go's YAML writer treats them as line breaks and indents what follows them.
    .replaceAll(/[\u2028\u2029]+(?='\n)/g, '')
    .replaceAll(/[\u2028\u2029]/g, '\n')
    // Add the indentation indicator, which Go omits from a block scalar that starts with an empty line.
    .replaceAll(/(?<=[:-] \|)(?=[+-]?\n\n)/g, '2');
  const project = parseWithPorts(unescaped(readable));
  if (readable === yaml) return project as Project;
  return withTextsFrom(JSON.parse(unescaped(await askJson())), project) as Project;
}

const parseYaml = (text: string, tags: Tags = []): unknown =>
  parse(text, { customTags: (given) => [...withGoNumbers(given), ...tags], stringKeys: true });

/** Compose prints each port of a range, and the YAML parser takes seconds for thousands. So it skips the lists of ports. */
function parseWithPorts(text: string): unknown {
  const lists: unknown[][] = [];
  const shortened = text.replace(/^services:\n(?:(?: .*)?\n)*/m, (services) =>
    // Among the services, only their own keys have this indentation.
    services.replaceAll(/^ {4}ports:\n( {6}- .*\n(?:(?: {6}.*)?\n)*)/gm, (_all, list: string) => {
      lists.push(list.split(/^(?= {6}- )/m).map(parsePort));
      return `    ports: !ports ${lists.length - 1}\n`;
    }),
  );
  return parseYaml(shortened, [{ tag: '!ports', resolve: (index: string) => lists[Number(index)] }]);
}

const plainField = /^ {6}[- ] ([a-z_]+): (?:(\d+)|"(\d+)"|(ingress|host|tcp|udp|\d+\.\d+\.\d+\.\d+))$/;

/** `text` is one item of the list. */
function parsePort(text: string): unknown {
  const port: Record<string, unknown> = {};
  for (const line of text.trimEnd().split('\n')) {
    const [, key, number, quoted, word] = plainField.exec(line) ?? [];
    if (key === undefined) return (parseYaml(text) as unknown[])[0];
    port[key] = quoted ?? word ?? Number(number);
  }
  return port;
}

/**
 * Compose says which keys only Swarm honours. Shoal honours most of those, and names the others itself. Compose also
 * calls `version` obsolete, which changes nothing.
 */
export const withoutNeedlessWarnings = (errors: string): string =>
  errors
    .replaceAll(/^.*level=warning.*\bSwarm (mode|scheduler|routing mesh|secret drivers?)\b.*\n?/gm, '')
    .replaceAll(/^.*level=warning.*`version` is obsolete\b.*\n?/gm, '');

/**
 * Parses only finite decimals as numbers. Go prints no others, and leaves a string such as `4821e907` unquoted because
 * it would overflow.
 */
function withGoNumbers(tags: Tags): Tags {
  const number = {
    tag: 'tag:yaml.org,2002:float',
    default: true,
    test: /^-?\d+(\.\d+)?(e[-+]\d+)?$/,
    resolve: (text: string) => (Number.isFinite(Number(text)) ? Number(text) : text),
  };
  return [...tags.filter((each) => typeof each === 'string' || !/:(int|float)$/.test(each.tag)), number];
}

/** Returns `value` with each multi-line string replaced by the one at the same path in `exact`. */
function withTextsFrom(exact: unknown, value: unknown): unknown {
  if (typeof exact === 'string') return /[\n\u2028\u2029]/.test(exact) ? exact : value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value))
    return Array.isArray(exact) ? value.map((item, index) => withTextsFrom(exact[index], item)) : value;
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, withTextsFrom(fieldsOf(exact)[key], item)]),
  );
}
