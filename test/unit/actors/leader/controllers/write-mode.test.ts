// The write mode of volumes whose records were stored before feature level 11.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import {
  hasOlderStores,
  initialWriteMode,
  reviewWriteMode,
} from '../../../../../actors/leader/controllers/volume/replicated/write-mode.ts';

const facts = { writeThrough: 'auto', node: () => ({ flushUs: 1_000 }) };
const stored = { formattedBytes: 100, copies: [{ node: 'a' }], attachment: null };

/** The record after a new mount. The second review remembers the choice. */
function mounted(record, roundTripUs, skipsDataJournal = false) {
  const attachment = {
    ...initialWriteMode(record, facts, skipsDataJournal),
    skipsDataJournal,
    report: { roundTripUs },
  };
  return reviewWriteMode(reviewWriteMode({ ...record, attachment }, facts), facts);
}

test('a volume that was not mounted during the upgrade is judged once more by the earlier rule', () => {
  const near = mounted(stored, 400);
  assert.equal([near.attachment.writeMode, near.hadNoWriteThrough], ['flush', true]);
  const far = mounted(stored, 600);
  assert.equal([far.attachment.writeMode, far.hadNoWriteThrough], ['through', false]);
  assert.match(far.attachment.writeModeReason, 'the daemons add 0.5 ms');
  assert.is(mounted(far, 400).attachment.writeMode, 'through');
});

test('a volume that had write-through off keeps it off, until its servers are distant or its journal is off', () => {
  const attachment = { writeMode: 'flush', report: { roundTripUs: 400 } };
  const upgraded = reviewWriteMode({ ...stored, attachment }, facts);
  assert.is(upgraded.attachment, attachment);
  assert.match(mounted(upgraded, 400).attachment.writeModeReason, 'it was off before the upgrade');
  const mounts = [mounted(upgraded, 400), mounted(upgraded, 600), mounted(upgraded, 400, true)];
  assert.equal(
    mounts.map((each) => each.attachment.writeMode),
    ['flush', 'through', 'through'],
  );
});

test('a mount that writes through as release 0.6.0 did needs new stores', () => {
  const record = { ...stored, attachment: { writeMode: 'through' } };
  assert.equal([hasOlderStores(record), hasOlderStores({ ...record, syncsAfterWrite: true })], [true, false]);
});

test.run();
