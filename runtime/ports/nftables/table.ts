// Keeps an nftables table equal to a list of chains, sets and maps.
//
// Each update is one transaction that touches only what changed. Sets that the kernel fills, for session affinity,
// therefore survive both updates and restarts of the peer.

import { attempt, run } from '../podnetwork/command.ts';

export interface TableObject {
  readonly kind: 'chain' | 'set' | 'map';
  readonly name: string;
  /** Its type, hook and flags. These can't change, so another declaration needs another name. */
  readonly declaration: string;
  /** Rules or elements. Null for a set that the kernel fills. */
  readonly content: readonly string[] | null;
}

export interface Table {
  /** Calls must not overlap. */
  load(objects: readonly TableObject[]): Promise<void>;
  /** Returns true if someone has flushed or deleted the table. The next `load` then writes all of it. */
  wasFlushed(): Promise<boolean>;
}

export function chain(name: string, rules: readonly string[], hook?: string): TableObject {
  return { kind: 'chain', name, declaration: hook === undefined ? '' : `type ${hook};`, content: rules };
}

export function set(name: string, type: string, elements: Iterable<string>): TableObject {
  return { kind: 'set', name, declaration: `type ${type};`, content: [...new Set(elements)] };
}

export function verdictMap(name: string, type: string, verdicts: ReadonlyMap<string, string>): TableObject {
  const content = [...verdicts].map(([key, verdict]) => `${key} : ${verdict}`);
  return { kind: 'map', name, declaration: `type ${type} : verdict;`, content };
}

export function openTable(name: string): Table {
  const table = `ip ${name}`;
  let loaded: readonly TableObject[] | null = null;
  const nft = (commands: readonly string[]): Promise<string> =>
    run('nft', ['-f', '-'], [`add table ${table}`, ...commands]);

  return {
    async load(objects) {
      const commands = difference(table, loaded ?? await listObjects(name), objects);
      if (commands.length === 0) return;
      loaded = null;
      // If the table is not what it was thought to be, replace it.
      await nft(commands).catch(() =>
        nft([`delete table ${table}`, `add table ${table}`, ...difference(table, [], objects)]));
      loaded = objects;
    },
    async wasFlushed() {
      if (loaded === null) return false;
      const listing = await attempt('nft', ['list', 'chain', 'ip', name, 'output']);
      if (listing?.includes('jump') === true) return false;
      loaded = null;
      return true;
    },
  };
}

/** The objects that an earlier run left, without their content. */
async function listObjects(table: string): Promise<readonly TableObject[]> {
  const listing = await attempt('nft', ['--terse', 'list', 'table', 'ip', table]) ?? '';
  return [...listing.matchAll(/^\t(chain|set|map) ([\w-]+) \{/gm)].map(([, kind, name = '']) =>
    ({ kind: kind as TableObject['kind'], name, declaration: '', content: null }));
}

/** Declares before it refers, and drops references before it deletes. */
function difference(table: string, before: readonly TableObject[], after: readonly TableObject[]): string[] {
  const id = ({ kind, name }: TableObject): string => `${kind} ${table} ${name}`;
  const old = new Map(before.map((object) => [id(object), object]));
  const wanted = new Set(after.map(id));
  const added = after.filter((object) => !old.has(id(object)));
  const changed = after.filter((object) => object.content?.join('\n') !== old.get(id(object))?.content?.join('\n'));
  const removed = before.filter((object) => !wanted.has(id(object)));
  const fill = ({ kind, name, content }: TableObject): readonly string[] => {
    if (content === null || content.length === 0) return [];
    if (kind === 'chain') return content.map((rule) => `add rule ${table} ${name} ${rule}`);
    return [`add element ${table} ${name} { ${content.join(', ')} }`];
  };
  return [
    ...added.map((object) => `add ${id(object)} { ${object.declaration} }`),
    ...[...changed, ...removed].map(id).filter((each) => old.has(each)).map((each) => `flush ${each}`),
    ...changed.flatMap(fill),
    ...removed.map((object) => `delete ${id(object)}`),
  ];
}
