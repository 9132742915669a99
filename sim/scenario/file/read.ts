// Reads the YAML and JSON files that users write, and reports each mistake with its file, line and cause.

import { readFileSync, statSync } from 'node:fs';
import type { z } from 'zod';
import { decodeText } from '../../../cluster/objects/values/text.ts';
import { isYamlError, readYaml } from '../../../cluster/objects/values/yaml.ts';
import type { YamlDocument, YamlPath } from '../../../cluster/objects/values/yaml.ts';
import { BadInput } from '../../world/artefact.ts';
import { scenarioLimits } from '../limits.ts';

/** Names the place of a field for an error message: `web.yaml:12: faults[0].kill`. */
export type Locate = (path: YamlPath) => string;

export interface Checked<T> {
  readonly value: T;
  readonly locate: Locate;
}

/** Reads a file with one document. Throws `BadInput` unless it matches the schema. */
export function readChecked<Schema extends z.ZodType>(file: string, schema: Schema): Checked<z.output<Schema>> {
  const [document, second] = readDocuments(file);
  if (document === undefined) throw new BadInput(`${file}:1: the file is empty`);
  if (second !== undefined) throw new BadInput(`${file}:${second.lineOf([])}: expected only one YAML document`);
  const locate = locator((path) => `${file}:${document.lineOf(path)}`);
  const [duplicate] = document.duplicates;
  if (duplicate !== undefined) throw new BadInput(`${locate(duplicate.path)}: this key appears twice`);
  return { value: check(document.value, schema, locate), locate };
}

export function check<Schema extends z.ZodType>(value: unknown, schema: Schema, locate: Locate): z.output<Schema> {
  const result = schema.safeParse(value, { error: explain });
  if (result.success) return result.data;
  const mistakes = result.error.issues.flatMap((issue) => describe(issue, [], locate));
  throw new BadInput([...new Set(mistakes)].slice(0, scenarioLimits.mistakesShownMax).join('\n'));
}

export function locator(placeOf: Locate): Locate {
  return (path) => {
    const field = path.map((step) => (typeof step === 'number' ? `[${step}]` : `.${step}`)).join('');
    return field === '' ? placeOf(path) : `${placeOf(path)}: ${field.replace(/^\./, '')}`;
  };
}

export function readDocuments(file: string, bytes: Uint8Array = readBytes(file)): readonly YamlDocument[] {
  const documents = readYaml(bytes);
  if (!isYamlError(documents)) return documents;
  // Text that was copied from a web page fails with a message that names neither of these.
  const line = decodeText(bytes)?.split(/\r\n?|\n/)[documents.line - 1] ?? '';
  throw new BadInput(`${file}:${documents.line}: ${documents.error}${hintFor(line)}`);
}

function hintFor(line: string): string {
  if (line.startsWith('```')) return '; remove the Markdown fence';
  if (line.includes('\u00a0')) return '; replace the no-break space in this line';
  return /^[\s-]*\w+: [A-Za-z].*: /.test(line) ? '; put a text that holds ": " in quotes' : '';
}

export function readBytes(file: string): Uint8Array {
  const { fileBytesMax } = scenarioLimits;
  try {
    const stats = statSync(file);
    if (stats.isDirectory()) throw new Error('it is a folder');
    if (stats.size > fileBytesMax) throw new Error(`it is larger than ${fileBytesMax / 2 ** 20} MiB`);
    return readFileSync(file);
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    throw new BadInput(`cannot read ${file}: ${code === 'ENOENT' ? 'no such file' : message}`);
  }
}

function explain(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code === 'unrecognized_keys') {
    return `unknown field; expected one of ${Object.keys((issue.inst as z.ZodObject).shape).join(', ')}`;
  }
  if (issue.input === undefined) return 'this field is required';
  if (issue.code === 'invalid_type' && issue.expected === 'string' && typeof issue.input !== 'object') {
    return `expected text, but this reads as the ${typeof issue.input} ${String(issue.input)}; put it in quotes`;
  }
  return undefined;
}

function describe(issue: z.core.$ZodIssue, parent: YamlPath, locate: Locate): string[] {
  const path = [...parent, ...issue.path] as YamlPath;
  if (issue.code === 'unrecognized_keys') return issue.keys.map((key) => `${locate([...path, key])}: ${issue.message}`);
  const causes = causesOf(issue);
  if (causes !== undefined) return causes.flatMap((cause) => describe(cause, path, locate));
  return [`${locate(path)}: ${issue.message.replace(/^Invalid (input|option): /, '')}`];
}

/** For a union, the issues of the one alternative that has the value's type. */
function causesOf(issue: z.core.$ZodIssue): readonly z.core.$ZodIssue[] | undefined {
  if (issue.code === 'invalid_key') return issue.issues;
  if (issue.code !== 'invalid_union') return undefined;
  const near = issue.errors.filter(
    (issues) =>
      !issues.some(({ code, path }) => path.length === 0 && (code === 'invalid_type' || code === 'invalid_value')),
  );
  // Among several mappings, the one that knows most of the fields is the one that was meant.
  const unknown = near.map(
    (issues) =>
      issues.flatMap((each) => (each.code === 'unrecognized_keys' && each.path.length === 0 ? each.keys : [])).length,
  );
  const nearest = near.filter((_, i) => unknown[i] === Math.min(...unknown));
  return nearest.length === 1 ? nearest[0] : undefined;
}
