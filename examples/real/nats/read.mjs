// Prints every message in the stream. If the stream itself is gone, it retries until the scenario gives up.

import { request, retry } from './nats.mjs';

const noMessageFound = 10037;

async function printMessage(seq) {
  try {
    const { message } = await request('$JS.API.STREAM.MSG.GET.values', JSON.stringify({ seq }));
    console.log(`found ${atob(message.data)}`);
  } catch (error) {
    if (error.code !== noMessageFound) throw error;
  }
}

// Once a new message is acknowledged, the stream has a leader that has applied all earlier ones.
const last = await retry(() => request('values', 'last'));
for (let seq = 1; seq < last.seq; seq++) await retry(() => printMessage(seq));
console.log('end of list');
