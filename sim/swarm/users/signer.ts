// A user of the cluster's CA: it has certificates signed, asks for token Secrets, and tampers with the published CA.

import type { UserClient, UserOptions } from './client.ts';
import { pick } from './pick.ts';
import { inProject, patch, post, remove } from './project.ts';

const requests = '/apis/certificates.k8s.io/v1/certificatesigningrequests';

/** CN=jane, O=developers */
export const personRequest = `-----BEGIN CERTIFICATE REQUEST-----
MIHfMIGGAgEAMCQxDTALBgNVBAMMBGphbmUxEzARBgNVBAoMCmRldmVsb3BlcnMw
WTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAQXv57yh/Z+1wotb/5eJgOqfa0NFR5b
yRj/kQIHQf4+r6E414wVkKD1A9T87GDrrjP/+IWY2WZi0sP9uFEa/znloAAwCgYI
KoZIzj0EAwIDSAAwRQIhANQ1xvazbb/TpbaB4YFURtZl/YgO6cn+b1gjZTNnOdIn
AiBtLdC0gmnUDg3kfFIY9tg8PlKl85KuIsFibXrFYuqt/A==
-----END CERTIFICATE REQUEST-----
`;

/** CN=system:node:peer-1, O=system:nodes */
const nodeRequest = `-----BEGIN CERTIFICATE REQUEST-----
MIHvMIGWAgEAMDQxGzAZBgNVBAMMEnN5c3RlbTpub2RlOnBlZXItMTEVMBMGA1UE
CgwMc3lzdGVtOm5vZGVzMFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEEilpH3Op
eHUiTenu/pWH2x41YuBg3oTb0YfxCKc0nH5uFFYyc5czBEuHL6SzF/Wt4jELJmy5
44pG0QvFTd2hFqAAMAoGCCqGSM49BAMCA0gAMEUCIQC6v0JPns8F78vArzhreZC8
QEymBnlrow7IXHy+7fo3FAIgQJchJsnrMQrTewy+XI4BGcQiIFJuKCSo7jMdl0XQ
GnM=
-----END CERTIFICATE REQUEST-----
`;

export function startSigner(client: UserClient, options: UserOptions): void {
  const { random } = client,
    name = (): string => `request-${random.below(4)}`;
  const spec = (): object => ({
    expirationSeconds: 3_600,
    usages: ['digital signature', pick(random, ['client auth', 'client auth', 'server auth'])],
    ...(random.chance(1, 3)
      ? { request: btoa(nodeRequest), signerName: 'kubernetes.io/kube-apiserver-client-kubelet' }
      : { request: btoa(personRequest), signerName: 'kubernetes.io/kube-apiserver-client' }),
  });
  const token = {
    metadata: { name: 'token', annotations: { 'kubernetes.io/service-account.name': 'robot' } },
    type: 'kubernetes.io/service-account-token',
  };
  inProject(client, options, 'signed', 'kept', ({ path, repeat }) => {
    repeat(2_000, 10_000, () => post(requests, { metadata: { name: name() }, spec: spec() }));
    repeat(2_000, 10_000, () =>
      random.chance(1, 4)
        ? remove(`${requests}/${name()}`)
        : patch(`${requests}/${name()}/approval`, {
            status: { conditions: [{ type: pick(random, ['Approved', 'Approved', 'Denied']), status: 'True' }] },
          }),
    );
    repeat(1_000, 6_000, () =>
      pick(random, [
        post(path('serviceaccounts'), { metadata: { name: 'robot' } }),
        post(path('serviceaccounts'), { metadata: { name: 'robot' } }),
        post(path('secrets'), token),
        post(path('secrets'), token),
        remove(path('serviceaccounts/robot')),
        patch(path('configmaps/kube-root-ca.crt'), { data: { 'ca.crt': 'forged' } }),
        remove(path('configmaps/kube-root-ca.crt')),
      ]),
    );
  });
}
