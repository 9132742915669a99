// A workload's module that is its own database. One lock makes its transactions run in turn.

import { setTimeout as sleep } from 'node:timers/promises';

const committed = [];
let holder;

export const connect = () => ({ adds: [] });

export async function begin({ client }) {
  while (holder !== undefined && !client.isClosed) await sleep(2);
  if (!client.isClosed) holder = client;
}

export const add = ({ client, key, value }) => client.adds.push({ key, value });

export const read = ({ client, key }) => [...committed, ...client.adds].filter((each) => each.key === key);

export function commit({ client }) {
  committed.push(...client.adds.splice(0));
  holder = undefined;
}

export function close({ client }) {
  client.isClosed = true;
  if (holder === client) holder = undefined;
}
