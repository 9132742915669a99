// The form in which a client's private key goes into a kubeconfig.

import { createPrivateKey } from 'node:crypto';

/** `BEGIN EC PRIVATE KEY`, as k3s writes it. Java's fabric8 takes every `BEGIN PRIVATE KEY` for RSA. */
export function kubeconfigKey(pem: string): string {
  const key = createPrivateKey(pem);
  return key.asymmetricKeyType === 'ec' ? key.export({ type: 'sec1', format: 'pem' }).toString() : pem;
}
