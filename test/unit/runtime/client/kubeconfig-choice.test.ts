// Shoal's commands reach a cluster of Shoal, whatever kubectl's current context is.

import { randomUUID } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { newAuthority } from '../../../../cluster/api/certificates/selfsigned.ts';
import { createAuthority, issueClient } from '../../../../runtime/api/http/certificates.ts';
import { findCredentials } from '../../../../runtime/cli/certs/credentials.ts';
import { endpointOf } from '../../../../runtime/client/kubeconfig.ts';

const base64 = (text: string): string => Buffer.from(text).toString('base64');
const ours = await createAuthority('a'),
  second = await createAuthority('b');
const trusting = ({ cert }: { cert: string }): object => ({ 'certificate-authority-data': base64(cert) });
const clusters: Record<string, object> = {
  theirs: trusting(newAuthority('kubernetes', randomUUID, Date.now())),
  gone: { 'certificate-authority': 'missing.crt' },
  'shoal/a': trusting(ours),
  shoal: trusting(ours),
  staging: trusting(second),
  dev: trusting(second),
  unverified: { 'insecure-skip-tls-verify': true },
};
const admin = base64((await issueClient(ours, 'admin', [])).cert);
const { env } = process,
  { error } = console,
  before = { HOME: env.HOME, KUBECONFIG: env.KUBECONFIG ?? '' },
  cwd = process.cwd();
let home = '',
  said: string[] = [];

/** The first context is the current one. */
function save(file: string, ...names: string[]): string {
  const path = join(home, file);
  mkdirSync(dirname(path), { recursive: true });
  const config = {
    'current-context': names[0],
    contexts: names.map((name) => ({ name, context: { cluster: name, user: name } })),
    clusters: names.map((name) => ({ name, cluster: { server: `https://${name}`, ...clusters[name] } })),
    users: names.map((name) => ({
      name,
      user: ['shoal', 'unverified'].includes(name) ? { 'client-certificate-data': admin } : { token: name },
    })),
  };
  writeFileSync(path, JSON.stringify(config));
  return path;
}
const reached = (flags = {}): string => endpointOf(flags).contexts[0] ?? '';

test.before.each(() => {
  home = mkdtempSync(join(tmpdir(), 'shoal-choice-'));
  Object.assign(env, { HOME: home, KUBECONFIG: '' });
  process.chdir(home);
  said = [];
  console.error = (line) => said.push(line);
});

test.after.each(() => {
  console.error = error;
  Object.assign(env, before);
  process.chdir(cwd);
  rmSync(home, { recursive: true });
});

test("another cluster's current context is passed over, however the file was found", () => {
  const kubeconfig = save('.kube/config', 'theirs', 'gone', 'shoal/a', 'shoal');
  assert.is(reached(), 'shoal', 'by default');
  assert.is(reached({ kubeconfig }), 'shoal', 'with --kubeconfig');
  env.KUBECONFIG = kubeconfig;
  assert.equal(endpointOf({}).servers, ['https://shoal', 'https://shoal/a'], 'with $KUBECONFIG');
  assert.is(findCredentials({})?.certificate.subject, 'CN=admin', 'the certificate to renew');
  assert.equal(said, ['Using the context "shoal", because "theirs" is not a Shoal cluster.']);
});

test('with no cluster of Shoal, or several, the user must choose', () => {
  save('.kube/config', 'theirs');
  assert.throws(() => reached(), /no kubeconfig found, and .*config has no Shoal cluster;/);
  env.KUBECONFIG = join(home, '.kube/config');
  assert.throws(() => reached(), /the context "theirs" of .* is not a Shoal cluster/);
  save('.kube/config', 'theirs', 'shoal/a', 'shoal', 'staging');
  assert.throws(() => reached(), /choose one with --context: shoal, staging$/);
  save('.kube/config', 'staging', 'shoal');
  assert.is(reached(), 'staging');
  save('.kube/config', 'unverified', 'staging');
  assert.is(reached(), 'unverified', 'known by its client certificate');
});

test('--context, the library and rehearsals reach any cluster that the user names', () => {
  const kubeconfig = save('.kube/config', 'theirs', 'shoal');
  assert.is(reached({ kubeconfig, context: 'theirs' }), 'theirs');
  assert.is(reached({ kubeconfig, anyCluster: true }), 'theirs');
  assert.is(reached({ orKubectl: true }), 'theirs');
  assert.is(reached({ anyCluster: true }), 'shoal', 'the library, in a file that nobody named');
});

test('only a command that changes nothing turns from a stopped shoal dev to another cluster', () => {
  save('.shoal/kubeconfig', 'dev');
  mkdirSync(join(home, '.shoal/peer-2'));
  assert.is(reached(), 'dev', 'without another cluster');
  save('.kube/config', 'shoal');
  assert.throws(() => reached(), /nothing was changed, because the cluster in .shoal is not running/);
  assert.is(reached({ cluster: 'shoal' }), 'shoal', 'named');
  assert.is(reached({ onlyReads: true }), 'shoal', 'stopped');
  assert.match(said.join(), 'because the cluster in .shoal is not running');
  assert.is(reached({ context: 'dev' }), 'dev');

  const { title } = process;
  process.title = 'shoal';
  writeFileSync(join(home, '.shoal/peer-2/pid'), String(process.pid));
  assert.equal([reached(), reached({ context: 'shoal' })], ['dev', 'shoal'], 'running');
  process.title = title;
});

test.run();
