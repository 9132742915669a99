// Preloaded into a peer with `--import`. The unit that the file SHOAL_THROW_FILE names throws for one second, from
// the next time that it runs.

import { readFileSync, watchFile } from 'node:fs';
import { registerHooks } from 'node:module';

const file = process.env.SHOAL_THROW_FILE;
let prefix = '';
let untilMs = null;
watchFile(file, { interval: 100, persistent: false }, ({ size }) => {
  prefix = size > 0 ? readFileSync(file, 'utf8') : '';
  untilMs = null;
});

globalThis.injectThrow = ({ name, key = '' }) => {
  if (prefix === '' || !`${name} ${key}`.startsWith(prefix)) return false;
  untilMs ??= performance.now() + 1_000;
  return performance.now() < untilMs;
};

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith('/runtime/peer/node-config.ts')) return loaded;
    return { ...loaded, source: String(loaded.source).replace('supervision: {', '$& inject: globalThis.injectThrow,') };
  },
});
