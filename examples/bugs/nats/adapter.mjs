// Each value is a subject of one stream with three replicas, so the stream's state lists the values.

import { request } from '../../real/nats/nats.mjs';

const stream = { name: 'values', subjects: ['values.>'], storage: 'file', num_replicas: 3 };

export const setup = () => request('$JS.API.STREAM.CREATE.values', JSON.stringify(stream));
export const add = ({ key, value }) => request(`values.${key}.${value}`, '');

export async function read({ key }) {
  const { state } = await request('$JS.API.STREAM.INFO.values', JSON.stringify({ subjects_filter: `values.${key}.*` }));
  return Object.keys(state.subjects ?? {});
}
