// Reads a YAML file that a user wrote. Errors name the file and the line.

import { readFileSync } from 'node:fs';
import type { Json } from '../../cluster/objects/values/json.ts';
import { isYamlError, readYaml } from '../../cluster/objects/values/yaml.ts';

/** The file's only document. */
export function readYamlFile(path: string): Json {
  const documents = readYamlDocuments(path);
  const [document] = documents;
  if (document === undefined) throw new Error(`${path} is empty`);
  if (documents.length > 1) throw new Error(`${path} has ${documents.length} YAML documents; expected one`);
  return document;
}

export function readYamlDocuments(path: string): Json[] {
  const result = readYaml(readFileSync(path));
  if (isYamlError(result)) throw new Error(`${path}:${result.line}:${result.column}: ${result.error}`);
  return result.map(({ value }) => value);
}
