// With port 80 closed, a wildcard certificate is issued and renewed twice, and other people's records stay.

import { X509Certificate } from 'node:crypto';
import * as assert from 'uvu/assert';
import { say } from '../guestbook/stage.ts';
import { zone } from './bind.ts';
import type { Stage } from './stage.ts';

const lifetimeSeconds = 150;

export async function wildcard({
  bind,
  drop,
  eventually,
  onLaptop,
  request,
  startAuthority,
  status,
  type,
}: Stage): Promise<void> {
  const othersRecords = async (): Promise<string[]> =>
    (await bind.all()).split('\n').filter((line) => /\sTXT\s|^mail\./.test(line) && !line.startsWith('_shoal-'));
  const reported = (pattern: RegExp): Promise<unknown> =>
    eventually(`the problem ${pattern}`, async () =>
      (await status()).problems.some(({ message }) => pattern.test(message)),
    );
  const before = await othersRecords();
  await drop('tcp dport 80');
  const pebble = await startAuthority(14100, lifetimeSeconds);
  await type(`shoal ingress enable --acme you@example.com ${pebble.flags.join(' ')} --acme-limit duplicates=20`);
  const service = await onLaptop("kubectl -n guestbook get ingress -o jsonpath='{..backend.service.name}'");
  const challenge = `_acme-challenge.apps.${zone}`;
  await bind.update(`add ${challenge} 30 TXT in-the-way`);
  await type(
    `kubectl -n guestbook create ingress apps --rule '*.apps.${zone}/*=${service}:80' --annotation shoal.dev/tls-acme=true`,
  );
  await type(`kubectl -n guestbook create ingress mail --rule 'mail.${zone}/*=${service}:80'`);
  await bind.update(`add *.corp.${zone} 30 A 10.88.0.254`);
  await bind.update(`add team.${zone} 30 NS ns.${zone}.`);
  for (const name of ['corp', 'team'])
    await type(`kubectl -n guestbook create ingress ${name} --rule 'a.${name}.${zone}/*=${service}:80'`);
  await reported(/a\.corp.* a wildcard A record/);
  await reported(/a\.team.* the NS record of team/);
  const mistyped = `RFC2136_TSIG_SECRET=d3Jvbmc= shoal ingress enable --dns rfc2136 --zone ${zone}`;
  assert.match(await type(`! ${mistyped}`), /keeps failing.* back in place/);
  await reported(/mail.* an A record that Shoal didn't make/);
  await reported(/_acme-challenge.apps.* won't replace/);
  assert.match(await bind.all(), 'in-the-way');
  await bind.update(`delete ${challenge} TXT`);

  const host = `any.apps.${zone}`;
  const serials = new Set<string>();
  while (serials.size < 3) {
    const served = await eventually('a new certificate', async () => {
      const [address] = (await bind.resolve(host)).addresses;
      const output = await request(pebble.rootFile, host, address, '-w', '%{certs}');
      const certificate = new X509Certificate(output.slice(output.indexOf('-----BEGIN')));
      assert.not.ok(serials.has(certificate.serialNumber));
      return certificate;
    });
    serials.add(served.serialNumber);
    say(`certificate ${serials.size} for ${served.subjectAltName} is served, valid until ${served.validTo}`);
    assert.not.match(await bind.all(), challenge);
  }
  await type('shoal ingress enable --no-acme');
  await eventually("only the others' TXT records", async () => String(await othersRecords()) === String(before));
  say(`no challenge remains, and these records are unchanged:\n${before.join('\n')}`);
}
