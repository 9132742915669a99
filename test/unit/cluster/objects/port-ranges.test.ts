// The annotation with a Service's ranges of ports.

import { test } from 'uvu';
import * as assert from 'uvu/assert';
import { parsePortRanges, portRangesText } from '../../../../cluster/objects/values/port-ranges.ts';
import { hashText } from '../../../../cluster/random.ts';

test('a list is accepted exactly if no port is in it twice, and none is a node port', () => {
  let accepted = 0;
  for (let seed = 0; seed < 500; seed++) {
    const draw = (what, bound) => hashText(`${seed} ${what}`) % bound;
    const ranges = Array.from({ length: 1 + draw('count', 3) }, (_, at) => {
      const port = 29_960 + draw(`port ${at}`, 40);
      return {
        port,
        lastPort: port + 1 + draw(`length ${at}`, 12),
        protocol: ['TCP', 'UDP'][draw(`protocol ${at}`, 7) % 2],
      };
    });
    const names = ranges.flatMap(({ port, lastPort, protocol }) =>
      Array.from({ length: lastPort - port + 1 }, (_, at) => `${port + at}/${protocol}`),
    );
    const isValid = new Set(names).size === names.length && ranges.every(({ lastPort }) => lastPort < 30_000);
    assert.equal(parsePortRanges(portRangesText(ranges)), isValid ? ranges : null, portRangesText(ranges));
    accepted += Number(isValid);
  }
  assert.ok(accepted > 100 && accepted < 450);
});

test('anything else is rejected', () => {
  for (const text of [
    '',
    '10/UDP',
    '20-10/UDP',
    '0-10/UDP',
    '40000-65536/UDP',
    '10-20/SCTP',
    '10-20/UDP,',
    '10-20/UDP accept',
  ])
    assert.is(parsePortRanges(text), null, text);
});

test.run();
