// The date at which a scenario begins.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../cluster/api/certificates/selfsigned.ts';
import { loadScenario } from '../../../sim/scenario/file/load.ts';
import { dateForCertificates } from '../../../sim/scenario/runner/images/date.ts';

const dir = mkdtempSync(join(tmpdir(), 'shoal-dates-'));
test.after(() => rmSync(dir, { recursive: true }));

/** It is valid for ten years. */
const certificateOf = (year) => newAuthority('test', () => '0123456789abcdef', Date.UTC(year, 5, 15)).cert;

function monthFor(files, objects = []) {
  const folder = mkdtempSync(join(dir, 'project-'));
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  }
  const scenario = { project: { folder }, images: [], changes: [], manifests: objects.map((object) => ({ object })) };
  return new Date(dateForCertificates(scenario)).toISOString().slice(0, 7);
}

test('the default stays unless a certificate begins later', () => {
  assert.is(monthFor({ 'old.pem': certificateOf(2024), 'key.pem': 'no certificate' }), '2026-01');
  assert.is(monthFor({ 'node_modules/other/a.pem': certificateOf(2028) }), '2026-01');
  assert.is(
    monthFor({ 'tls/chain.crt': `\ufeff${certificateOf(2024)}${certificateOf(2028)}`.replaceAll('\n', '\r\n') }),
    '2028-06',
  );
  assert.is(monthFor({}, [{ kind: 'Secret', data: { 'tls.crt': btoa(certificateOf(2029)) } }]), '2029-06');
});

test('a certificate of the far future does not make the others expire', () => {
  assert.is(monthFor({ 'good.pem': certificateOf(2028), 'not-yet-valid.pem': certificateOf(2049) }), '2028-06');
});

test('a date is a day or an instant, whatever the time zone', async () => {
  const dateOf = (date) => loadScenario({ nodes: [{}], date }).then(({ dateMs }) => dateMs, String);
  assert.is(await dateOf('2028-02-29'), Date.UTC(2028, 1, 29));
  assert.is(await dateOf('2027-03-01T12:00:00+02:00'), Date.UTC(2027, 2, 1, 10));
  for (const wrong of ['2027-02-29', '2027-03-01T12:00:00', 'today', '1969-01-01', 2027])
    assert.match(await dateOf(wrong), 'date: expected a date');
});

test.run();
