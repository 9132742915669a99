// Many members call one peer at once, and no message may be lost. SENDERS sets their number.

import { count, ms, printTable, sizeFrom } from '../../bench/figures.ts';
import { fanIn } from './load/fan-in.ts';

const senders = sizeFrom('SENDERS', 500);
const { sent, lost, disconnects, connectMs } = await fanIn(senders, 10);
printTable(
  `senders: ${senders} members send to one peer`,
  ['sent', 'lost', 'disconnects', 'ms to connect all'],
  [[count(sent), count(lost), count(disconnects), ms(connectMs)]],
);
if (lost > 0) process.exitCode = 1;
