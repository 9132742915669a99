// The settings of floating addresses, who counts as a holder, and the commands that put them on a host.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { fitness, fitnessOf } from '../../../../actors/agents/floating-ip/election.ts';
import {
  addressesIn,
  floatingIpSettingsError,
  formatRanges,
  parseRanges,
} from '../../../../cluster/objects/network/floating-ip-settings.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { addressCommands, lanDeviceOf } from '../../../../runtime/network/floating-ip/addresses.ts';

const address = (cidr, device, rest = {}) => ({
  ip: cidr.split('/')[0],
  cidr,
  device,
  isFloating: false,
  isEthernet: true,
  ...rest,
});

test('a range is two ends, a block, one address, or a list of these', () => {
  assert.equal(addressesIn(parseRanges('10.0.0.255 - 10.0.1.0, 10.0.2.0/31,10.0.3.1')), [
    '10.0.0.255',
    '10.0.1.0',
    '10.0.2.0',
    '10.0.2.1',
    '10.0.3.1',
  ]);
  for (const [text, error] of [
    ['10.0.0.1-', 'must be a range'],
    ['10.0.0.1-10.0.0.2-10.0.0.3', 'must be a range'],
    ['fd00::1-fd00::9', 'IPv4'],
    ['10.0.0.1/24', 'did you mean 10.0.0.0/24'],
    ['10.0.0.1-10.0.0.5,10.0.0.5', 'overlap'],
    ['255.255.255.255', 'reserved'],
  ])
    assert.match(parseRanges(text), error);
  assert.match(floatingIpSettingsError({ loadBalancerRange: '10.0.0.1', loadBalancer: 'none' }, []), 'no effect');
});

test('a damaged range is refused, or survives being written and read again', () => {
  const random = createRandom(1),
    valid = '10.0.0.1-10.0.0.9,10.0.1.0/28',
    alphabet = '0129.-/, x\n';
  for (let round = 0; round < 2_000; round++) {
    const at = random.below(valid.length);
    const ranges = parseRanges(
      valid.slice(0, at) + alphabet[random.below(alphabet.length)] + valid.slice(at + random.below(3)),
    );
    if (typeof ranges === 'string') continue;
    assert.equal(parseRanges(formatRanges(ranges)), ranges);
    assert.is(new Set(addressesIn(ranges)).size, addressesIn(ranges).length);
  }
});

test('a peer that has not caught up takes over only from a dead member', () => {
  const seen = (status, isStale) =>
    fitnessOf({ liveness: () => ({ status, beat: null }), isStale: () => isStale }, 'other');
  assert.equal(
    [seen('alive', true), seen('suspect', true), seen('dead', true), seen('suspect', false)],
    [fitness.ready, fitness.ready, fitness.absent, fitness.absent],
  );
});

test('an address goes on the Ethernet interface of its LAN', () => {
  const present = [
    address('10.0.0.1/24', 'eth0'),
    address('172.17.0.1/16', 'docker0'),
    address('10.9.0.1/24', 'wg0', { isEthernet: false }),
  ];
  assert.equal(
    ['10.0.0.9', '10.0.0.255', '172.17.0.9', '10.9.0.9'].map((ip) => lanDeviceOf(ip, '10.0.0.1', present)),
    ['eth0', undefined, undefined, undefined],
  );
});

test('only floating addresses are deleted, and a long interface name has its label on lo', () => {
  const present = [
    address('10.0.0.1/24', 'eth0'),
    address('10.0.0.7/32', 'eth0'),
    address('10.0.0.8/32', 'eth0', { isFloating: true }),
  ];
  assert.equal(
    addressCommands(
      new Map([
        ['10.0.0.9', 'eth0'],
        ['10.0.1.9', 'enx001122334455'],
      ]),
      6,
      present,
    ),
    [
      'address replace 10.0.0.9/32 dev eth0 label eth0:shoal valid_lft 6 preferred_lft 6',
      'address replace 10.0.1.9/32 dev enx001122334455 valid_lft 6 preferred_lft 6',
      'address replace 10.0.1.9/32 dev lo label lo:shoal valid_lft 6 preferred_lft 6',
      'address delete 10.0.0.8/32 dev eth0',
    ],
  );
});

test.run();
