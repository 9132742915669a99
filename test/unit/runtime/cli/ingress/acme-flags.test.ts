// The flags for certificates, and the CA file as people save it.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { createAuthority } from '../../../../../runtime/api/http/certificates.ts';
import { acmeSettings, addAcmeFlags } from '../../../../../runtime/cli/ingress/acme-flags.ts';

const quiet = () => new Command().exitOverride().configureOutput({ writeErr() {} });
const parse = (...args) => acmeSettings(addAcmeFlags(quiet()).parse(args, { from: 'user' }).opts());
const on = ['--acme', 'you@example.com'];

test('no flag keeps the settings, and a wrong one is refused', () => {
  assert.equal([parse(), parse('--no-acme'), parse(...on).email], [undefined, null, 'you@example.com']);
  for (const [args, error] of [
    [['--acme', 'you'], /email address/],
    [['--acme', 'a@example.com,b@example.com'], /email address/],
    [['--acme-directory', 'https://acme.test/dir'], /need --acme/],
    [[...on, '--acme-directory', 'http://acme.test/dir'], /https URL/],
    [[...on, '--acme-resolver', '10.0.0.53:0'], /IPv4 address/],
  ])
    assert.throws(() => parse(...args), error, args.join(' '));
});

test('only the certificates of the CA file go into the cluster, however it was saved', async () => {
  const { cert, key } = await createAuthority('ca'),
    dir = mkdtempSync(join(tmpdir(), 'shoal-'));
  function read(content) {
    writeFileSync(join(dir, 'ca.pem'), content);
    return parse(...on, '--acme-ca-file', join(dir, 'ca.pem')).ca.trim();
  }
  try {
    const windows = Buffer.from(`\ufeff${cert.replaceAll('\n', '\r\n')}`, 'utf16le');
    for (const content of [cert, windows, `${key}subject=ca\n${cert}`, cert.replaceAll(/^/gm, '  ')]) {
      assert.is(read(content), cert.trim());
    }
    assert.throws(() => read(key), /holds no certificate/);
    assert.throws(() => read(cert.replace(/\n.{8}/, '\n')), /damaged certificate/);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.run();
