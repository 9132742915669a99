// The parts of the service that need no systemd: its unit, when it joins, its shutdown times and its log.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { shutdownGrace } from '../../../../runtime/cli/start/host-shutdown.ts';
import { joinTarget } from '../../../../runtime/cli/host/install.ts';
import { dataDirectoryOf, environmentText, unitText } from '../../../../runtime/admin/service/service-unit.ts';
import { atLevel, createLog } from '../../../../runtime/host/logging.ts';
import { vpnUnits } from '../../../../runtime/host/vpn-units.ts';
import { writeSettings } from '../../../../runtime/peer/settings.ts';

test('paths stay paths in the unit, and it outwaits the grace period', () => {
  const unit = (dir) => unitText({ command: ['/bin/node', '/s.js'], dir, shutdownGraceMs: 600_000 });
  assert.match(
    unit('/my data'),
    '\nExecStart=/bin/node /s.js start --config /etc/shoal/config.yaml --dir "/my data"\n',
  );
  assert.match(unit('/d'), '\nTimeoutStopSec=645\n');
  assert.match(unit('/my data/é-1'), '\nWants=my\\x20data-\\xc3\\xa9\\x2d1-volumes.mount\nAfter=my\\x20data-');
  assert.equal([unit('/my data'), '[Unit]\n'].map(dataDirectoryOf), ['/my data', null]);
  for (const dir of ['/a\nb', '/%h', '/$HOME', '/a"b']) assert.throws(() => unit(dir), /choose a path/);
  assert.is(environmentText({ DOCKER_HOST: 'unix:///d', SHOAL_TOKEN: 'secret' }), 'DOCKER_HOST="unix:///d"\n');
  assert.is(environmentText({ HTTPS_PROXY: 'p:3128', no_proxy: '.lan' }), 'HTTPS_PROXY="p:3128"\nno_proxy=".lan"\n');
});

test("a shutdown stops the peer before the host's VPNs, except for those that could hold up a boot", () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-tunnels-'));
  for (const name of ['office.conf', 'wg0.conf', 'key', 'a b.conf']) writeFileSync(join(dir, name), '');
  writeFileSync(join(dir, 'wg0.conf'), '[Peer]\r\nEndpoint = 192.0.2.1:51820\r\n# Endpoint = old.example:1\r\n');
  writeFileSync(join(dir, 'office.conf'), '[Peer]\nEndpoint = [2001:db8::1]:51820\n');
  writeFileSync(
    join(dir, 'named.conf'),
    '[Peer]\nEndpoint = 192.0.2.1:1\n[Peer]\n endpoint=vpn.example:51820 # home\n',
  );
  const units = vpnUnits(dir);
  rmSync(dir, { recursive: true });
  assert.equal(units.match(/wg-quick\S+/g), ['wg-quick@office.service', 'wg-quick@wg0.service']);
  assert.is(vpnUnits(dir), units.replace(/ wg-quick.*/, ''));
  assert.match(unitText({ command: ['/s'], dir: '/d', shutdownGraceMs: 0 }), '\nAfter=tailscaled.service ');
});

test('install joins once, and never creates or switches a cluster by mistake', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'shoal-install-')),
    tokenFile = join(dir, 'token');
  const outcome = (address, flags) => joinTarget(address, { dir, ...flags }).catch(({ message }) => message);
  try {
    writeFileSync(tokenFile, '\ufeffsecret\r\n', 'utf16le');
    assert.is(await outcome(undefined), null);
    assert.match(await outcome(undefined, { tokenFile }), 'name one of its members');
    assert.match(await outcome('a:1'), 'needs a token');
    assert.equal(await outcome('a:1', { tokenFile }), { address: 'a:1', token: 'secret' });
    writeSettings(dir, { membership: 'member', peers: ['a:1'] });
    assert.is(await outcome('a:1', { tokenFile }), null);
    assert.match(await outcome('b:1', { tokenFile }), 'already a member');
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('critical pods get a part of the shutdown grace period', () => {
  assert.equal(shutdownGrace({}), { ordinaryMs: 60_000, criticalMs: 30_000 });
  assert.equal(shutdownGrace({ shutdownGraceMs: 9, shutdownCriticalGraceMs: 2 }), { ordinaryMs: 7, criticalMs: 2 });
  assert.is(shutdownGrace({ shutdownGraceMs: 0 }), null);
  assert.throws(() => shutdownGrace({ shutdownCriticalGraceMs: 91_000 }), /can't be longer/);
});

function logged(settings, isJournal = false) {
  const lines = [],
    log = createLog('n', settings, { write: (line) => lines.push(line), isJournal });
  atLevel(log, 'debug')('a');
  log('b');
  log('warning: c');
  atLevel(log, 'error')('d\ne');
  return lines;
}

test('the log filters by level, and writes text, journal priorities or JSON', () => {
  assert.equal(logged({}), ['n: b', 'n: warning: c', 'n: d\ne']);
  assert.equal(logged({ logLevel: 'debug' }, true), ['<7>n: a', '<6>n: b', '<4>n: warning: c', '<3>n: d\n<3>e']);
  const records = logged({ logLevel: 'warn', logFormat: 'json' }).map((line) => JSON.parse(line));
  assert.equal(
    records.map(({ level, node, msg }) => [level, node, msg]),
    [
      ['warn', 'n', 'c'],
      ['error', 'n', 'd\ne'],
    ],
  );
  assert.match(records[0].time, /^\d{4}-.*Z$/);
  assert.is(atLevel(console.log, 'warn'), console.log);
});

test('the unit wants its engine, and never requires it', () => {
  const needs = (runtime) =>
    unitText({ command: ['/s'], dir: '/d', shutdownGraceMs: 0, runtime }).match(
      /^(Wants|Requires|BindsTo)=.*service$/gm,
    );
  assert.equal(['docker', 'containerd', 'process', 'none'].map(needs), [
    ['Wants=network-online.target docker.service'],
    ['Wants=network-online.target containerd.service'],
    null,
    null,
  ]);
});

test.run();
