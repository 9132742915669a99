// A workload's module for shelf.mjs whose clients share one pool, which is of no use once it has been ended.

import * as shelf from './shelf-adapter.mjs';

const pool = { isOpen: true, end: () => (pool.isOpen = false) };

async function borrow() {
  if (!pool.isOpen) throw new Error('the pool has been ended');
  return shelf.connect();
}

export const connect = () => pool;
export const add = async (given) => shelf.add({ ...given, client: await borrow() });
export const read = async (given) => shelf.read({ ...given, client: await borrow() });
