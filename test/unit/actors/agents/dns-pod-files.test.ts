// A pod's host name, resolv.conf and hosts file, and the validation of the fields behind them.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { podHostname, podHostnameError, podHostsFile, podResolvConf } from '../../../../actors/agents/dns/pod-files.ts';
import { parseResolvConf } from '../../../../actors/agents/dns/resolv-conf.ts';
import { validatePodDns } from '../../../../cluster/api/resources/pod/dnsvalidate.ts';

const pod = (spec = {}, name = 'web') => ({ metadata: { name, namespace: 'shop' }, spec });
const node = {
  servers: ['10.244.0.1', '10.244.1.1'],
  resolvConf: 'nameserver 192.0.2.53\nsearch corp.example.\noptions edns0\n',
  hosts: '127.0.0.1 localhost node-1\n',
};
const config = (spec, changes = {}) => parseResolvConf(podResolvConf(pod(spec), { ...node, ...changes }).text);

test('ClusterFirst searches the cluster domains, then those of the host', () => {
  assert.equal(podResolvConf(pod(), node), {
    text:
      'search shop.svc.cluster.local svc.cluster.local cluster.local corp.example\n' +
      'nameserver 10.244.0.1\nnameserver 10.244.1.1\noptions ndots:5\n',
    warnings: [],
  });
});

// [sig-network] DNS should support configurable pod DNS nameservers
test('each policy picks its nameservers', () => {
  assert.equal(config({ dnsPolicy: 'Default' }), parseResolvConf(node.resolvConf));
  assert.equal(config({ hostNetwork: true }).nameservers, ['192.0.2.53']);
  assert.equal(config({ hostNetwork: true, dnsPolicy: 'ClusterFirstWithHostNet' }).nameservers, node.servers);
  assert.equal(config({ dnsPolicy: 'None', dnsConfig: { nameservers: ['192.0.2.1'] } }), {
    nameservers: ['192.0.2.1'],
    searches: [],
    options: [],
  });
});

test('a resolver on the loopback of the host is reached through the peer', () => {
  const resolvConf = 'nameserver 127.0.0.53\nnameserver ::1\n';
  assert.equal(config({ dnsPolicy: 'Default' }, { resolvConf }).nameservers, node.servers);
  assert.equal(config({ hostNetwork: true }, { resolvConf }).nameservers, ['127.0.0.53', '::1']);
  const { text, warnings } = podResolvConf(pod(), { servers: [], resolvConf });
  assert.equal([text, warnings[0].reason], [null, 'MissingClusterDNS']);
});

test('dnsConfig is merged in, and displaces the standby server before its own', () => {
  const options = [{ name: 'ndots', value: '2' }, { name: 'use-vc' }];
  const merged = config({ dnsConfig: { nameservers: ['192.0.2.1', '192.0.2.2'], searches: ['a.test'], options } });
  assert.equal(merged.nameservers, ['10.244.0.1', '192.0.2.1', '192.0.2.2']);
  assert.equal(merged.searches.slice(3), ['corp.example', 'a.test']);
  assert.equal(merged.options, ['ndots:2', 'use-vc']);
  assert.equal(config({ dnsConfig: { options: [{ name: 'x\nnameserver 192.0.2.9' }] } }).nameservers, node.servers);
});

test('entries beyond the limits are dropped with a warning', () => {
  const searches = Array.from({ length: 32 }, (_, i) => `d${i}.test`);
  const spec = { dnsConfig: { nameservers: ['192.0.2.1', '192.0.2.2', '192.0.2.3'], searches } };
  assert.equal([config(spec).nameservers.length, config(spec).searches.length], [3, 32]);
  assert.equal(
    podResolvConf(pod(spec), node).warnings.map(({ reason }) => reason),
    Array(2).fill('DNSConfigForming'),
  );
});

test('resolv.conf may have comments, tabs, CRLF, a BOM and several search lines', () => {
  const text = '\uFEFFnameserver\t192.0.2.1 # first\r\n;nameserver 192.0.2.2\r\nnameserver\ndomain a\nsearch b. . c';
  assert.equal(parseResolvConf(text), { nameservers: ['192.0.2.1'], searches: ['b', 'c'], options: [] });
});

test('host names', () => {
  const qualified = { hostname: 'db-0', subdomain: 'db', setHostnameAsFQDN: true };
  assert.is(podHostname(pod({ hostname: '' }, `${'a'.repeat(62)}-b`)), 'a'.repeat(62));
  assert.is(podHostname(pod(qualified)), 'db-0.db.shop.svc.cluster.local');
  assert.is(podHostname(pod({ hostname: 'a', hostnameOverride: 'mail.example' })), 'mail.example');
  assert.is(podHostnameError(pod(qualified)), null);
  assert.match(podHostnameError(pod({ ...qualified, hostname: 'a'.repeat(39) })), '65 characters requested');
});

test('the hosts file names the pod and its aliases', () => {
  const hostAliases = [{ ip: '192.0.2.7', hostnames: ['a.test', 'b.test'] }];
  const aliases = '\n# Entries added by HostAliases.\n192.0.2.7\ta.test\tb.test\n';
  assert.match(
    podHostsFile(pod({ subdomain: 'db', hostAliases }), '10.244.0.5', node),
    `\n10.244.0.5\tweb.db.shop.svc.cluster.local\tweb\n${aliases}`,
  );
  assert.is(
    podHostsFile(pod({ hostNetwork: true, hostAliases }), '192.0.2.10', node),
    `# Kubernetes-managed hosts file (host network).\n${node.hosts}${aliases}`,
  );
});

test('validation names each invalid field', () => {
  const cases = [
    [{ dnsConfig: { nameservers: ['2001:db8::1'], searches: ['.', '_sip.a_b.test.'] }, subdomain: 'db' }, []],
    [{ dnsPolicy: 'None' }, ['dnsConfig']],
    [{ dnsPolicy: 'None', dnsConfig: {} }, ['dnsConfig.nameservers']],
    [{ dnsConfig: { nameservers: Array(4).fill('192.0.2.1') } }, ['dnsConfig.nameservers']],
    [{ dnsConfig: { searches: Array(33).fill('a') } }, ['dnsConfig.searches']],
    [
      { dnsConfig: { nameservers: ['dns.test'], searches: ['a b'], options: [{}] } },
      ['dnsConfig.nameservers[0]', 'dnsConfig.searches[0]', 'dnsConfig.options[0]'],
    ],
    [{ subdomain: 'a.b' }, ['subdomain']],
    [{ hostAliases: [{ hostnames: ['a\nb'] }] }, ['hostAliases[0].ip', 'hostAliases[0].hostnames[0]']],
    [{ hostnameOverride: 'a', hostNetwork: true }, ['hostnameOverride']],
  ];
  for (const [spec, fields] of cases) {
    const errors = [];
    validatePodDns(errors, spec, 'spec');
    assert.equal(
      errors.map(({ field }) => field),
      fields.map((field) => `spec.${field}`),
    );
  }
});

test.run();
