// A workload's module for shelf.mjs. Its transactions isolate nothing: they only put off their adds until the commit.

const home = 'http://shelf:8080';

export async function connect() {
  const page = await (await fetch(`${home}/login`)).text();
  const token = /value='(.*)'/.exec(page)[1].replace('&amp;', '&');
  const body = new URLSearchParams({ token });
  const { headers } = await fetch(`${home}/login`, { method: 'POST', body, redirect: 'manual' });
  return { headers: { cookie: headers.get('set-cookie').split(';')[0] }, redirect: 'manual' };
}

export async function add({ client, key, value }) {
  if (client.adds) return client.adds.push({ key, value });
  const { headers } = await fetch(`${home}/lists/${key}`, { ...client, method: 'POST', body: `value=${value}` });
  if (headers.get('location') !== `/lists/${key}`) throw new Error('not stored');
  return true;
}

export async function read({ client, key }) {
  const { items } = await (await fetch(`${home}/lists/${key}`, client)).json();
  const own = (client.adds ?? []).filter((each) => each.key === key).map(({ value }) => value);
  return new Set([...items, ...own].map((value) => Buffer.from(value)));
}

/** It returns the response as it is, which is a redirect. */
export const addCarelessly = ({ client, key, value }) =>
  fetch(`${home}/lists/${key}`, { ...client, method: 'POST', body: `value=${value}` });

export const readCarelessly = ({ client, key }) => fetch(`${home}/lists/${key}`, client);

export const begin = ({ client }) => (client.adds = []);

export async function commit({ client }) {
  for (const each of client.adds) await add({ client: { ...client, adds: undefined }, ...each });
}
