// With `node --import`, this plants two faults in `shoal deploy`, which the comparison with Compose must find.

import { registerHooks } from 'node:module';

const faults = [
  // An image's VOLUME is not kept over an update.
  ['runtime/admin/deploy/translate/volumes.ts', 'new Set(ofImage.map(cleanPath))', 'new Set<string>()'],
  // A variable whose value is empty is dropped.
  ['runtime/admin/deploy/translate/container.ts', 'entry[1] !== null', 'Boolean(entry[1])'],
] as const;

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context),
      [file, right, wrong] = faults.find(([each]) => url.endsWith(each)) ?? [];
    if (right === undefined) return loaded;
    const source = `${loaded.source}`;
    if (!source.includes(right)) throw new Error(`can't plant a fault: ${file} no longer has \`${right}\``);
    return { ...loaded, source: source.replace(right, wrong) };
  },
});
