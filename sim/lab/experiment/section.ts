// What the loader of one named cluster, workload or set of failures gets from the experiment around it.

import type { YamlPath } from '../../../cluster/objects/values/yaml.ts';
import { BadInput } from '../../world/artefact.ts';
import type { Locate } from '../../scenario/file/read.ts';
import type { ScenarioNode } from '../../scenario/file/nodes.ts';
import type { Emptiness, LineParser, TraceFormat } from '../../scenario/csv/read.ts';

export interface Section {
  readonly baseDir: string;
  readonly durationMs: number;
  readonly locate: Locate;
  /** Adds a caveat to the results. */
  note(text: string): void;
  readTrace<T extends object>(file: string, format: TraceFormat<T>): readonly T[];
  readLines<T extends object>(file: string, parser: LineParser<T>, mayBeEmpty?: Emptiness): readonly T[];
  /** Reads a trace that has no rows. */
  readText<T>(file: string, parse: (text: string) => readonly T[]): readonly T[];
}

export const mistake = ({ locate }: Pick<Section, 'locate'>, path: YamlPath, message: string): BadInput =>
  new BadInput(`${locate(path)}: ${message}`);

export function checkDomain(
  section: Section,
  path: YamlPath,
  label: string | undefined,
  nodes: readonly ScenarioNode[],
): void {
  if (label === undefined || nodes.some(({ labels }) => Object.hasOwn(labels, label))) return;
  const fullName = nodes.flatMap(({ labels }) => Object.keys(labels)).find((key) => key.endsWith(`/${label}`));
  const advice = fullName ? `did you mean ${fullName}?` : `add "zones" or "labels" to each cluster's nodes`;
  throw mistake(section, path, `no node has the label ${label}; ${advice}`);
}
