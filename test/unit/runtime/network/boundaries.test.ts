// A boundary only narrows what other NetworkPolicies allow.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { contains, formatAddress, subnetAround } from '../../../../cluster/objects/values/ipv4.ts';
import { intersection } from '../../../../cluster/objects/values/subnet-sets.ts';
import { createRandom } from '../../../../cluster/random.ts';
import { commonIpv6Blocks, ipv6RangesOf } from '../../../../cluster/objects/values/ipv6.ts';

test('the intersection of two sets has exactly the addresses of both', () => {
  const random = createRandom(1);
  const draw = () =>
    Array.from({ length: random.below(6) }, () => subnetAround(random.below(64), 26 + random.below(7)));
  for (let round = 0; round < 500; round++) {
    const sets = [draw(), draw()];
    const common = intersection(...sets);
    for (let address = 0; address < 64; address++) {
      const has = (set) => set.some((range) => contains(range, formatAddress(address)));
      assert.is(has(common), sets.every(has), JSON.stringify([sets, address]));
    }
  }
});

test('the common IPv6 blocks of two lists admit exactly the addresses of both', () => {
  const random = createRandom(1);
  const some = (draw) => Array.from({ length: random.below(4) }, draw);
  const cidr = () => `::${random.below(64).toString(16)}/${122 + random.below(7)}`;
  const draw = () => some(() => ({ cidr: cidr(), except: some(cidr) }));
  for (let round = 0; round < 300; round++) {
    const lists = [draw(), draw()];
    const [common, ...given] = [commonIpv6Blocks(...lists), ...lists].map(ipv6RangesOf);
    for (let address = 0n; address < 64n; address++) {
      const has = (ranges) => ranges.some(({ first, last }) => first <= address && address <= last);
      assert.is(has(common), given.every(has), `${JSON.stringify(lists)} ${address}`);
    }
  }
});

test.run();
