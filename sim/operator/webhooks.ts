// Leads a scenario's webhooks to the operator's port on this machine, and gives the operator a certificate for it.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { at, fieldsOf, listAt, textAt, withAt } from '../../cluster/objects/fields.ts';
import type { ProgramSpec } from '../scenario/file/load.ts';
import type { Manifest } from '../scenario/file/manifests.ts';
import type { Credentials } from '../serve/credentials.ts';

const conversionPath = 'spec.conversion.webhook.clientConfig';

export const isAdmission = ({ object }: Manifest): boolean =>
  /^(Mutating|Validating)WebhookConfiguration$/.test(object.kind);

export const hasWebhook = (manifest: Manifest): boolean =>
  isAdmission(manifest) ||
  (manifest.object.kind === 'CustomResourceDefinition' && at(manifest.object, conversionPath) !== undefined);

/** A URL is redirected too, so that a test never calls a real server. */
export function withLocalWebhooks(manifest: Manifest, port: number, { authority }: Credentials): Manifest {
  if (!hasWebhook(manifest)) return manifest;
  const local = (config: unknown): object => ({
    url: `https://127.0.0.1:${port}${URL.parse(textAt(config, 'url'))?.pathname ?? textAt(config, 'service.path')}`,
    caBundle: btoa(authority.cert),
  });
  const { object } = manifest;
  const webhooks = listAt(object, 'webhooks').map((each) => ({
    ...fieldsOf(each),
    clientConfig: local(at(each, 'clientConfig')),
  }));
  return {
    ...manifest,
    object: isAdmission(manifest)
      ? withAt(object, 'webhooks', webhooks)
      : withAt(object, conversionPath, local(at(object, conversionPath))),
  };
}

/** controller-runtime looks for its certificate in this folder below TMPDIR. */
export function withCertificate(program: ProgramSpec, folder: string, { serving }: Credentials): ProgramSpec {
  const certificates = join(folder, 'k8s-webhook-server', 'serving-certs');
  mkdirSync(certificates, { recursive: true });
  writeFileSync(join(certificates, 'tls.crt'), serving.cert);
  writeFileSync(join(certificates, 'tls.key'), serving.key, { mode: 0o600 });
  const expand = (text: string): string => text.replaceAll('$(CERT_DIR)', () => certificates);
  const env = Object.fromEntries(Object.entries(program.env).map(([name, value]) => [name, expand(value)]));
  return { ...program, command: program.command.map(expand), env: { TMPDIR: folder, ...env } };
}
