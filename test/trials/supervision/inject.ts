// Preloaded into a peer with `--import`. The unit that the file SHOAL_THROW_FILE names throws for as long as it does.

import { readFileSync, watchFile } from 'node:fs';
import { registerHooks } from 'node:module';

const file = process.env.SHOAL_THROW_FILE;
let prefix = '';
watchFile(file, { interval: 100, persistent: false }, ({ size }) => {
  prefix = size > 0 ? readFileSync(file, 'utf8') : '';
});
globalThis.injectThrow = ({ name, key = '' }) => prefix !== '' && `${name} ${key}`.startsWith(prefix);

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context);
    if (!url.endsWith('/runtime/peer/node-config.ts')) return loaded;
    return { ...loaded, source: String(loaded.source).replace('supervision: {', '$& inject: globalThis.injectThrow,') };
  },
});
