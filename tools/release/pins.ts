// When each pinned image was last checked against its advisories and its later releases. `npm run release` warns of a
// check that is too old, and `npm run trial core` fails.

import { dnsProviders } from '../../cluster/objects/network/dns-providers.ts';
import { externalDnsImage, legoImage, traefikImage } from '../../runtime/admin/ingress/images.ts';

export const pinnedImages: readonly string[] = [
  traefikImage,
  externalDnsImage,
  legoImage,
  ...Object.values(dnsProviders).flatMap(({ webhookImage }) => webhookImage ?? []),
];

/** The keys are spelled out, so that a new pin has no date until someone has checked it. */
export const pinChecks: Readonly<Record<string, string>> = {
  // It is the newest of 3.7.
  'docker.io/library/traefik:v3.7.23': '2027-01-08',
  // Later releases have a Go without CVE-2025-61727 and CVE-2025-61729. But 0.21 removed DigitalOcean's provider.
  'registry.k8s.io/external-dns/external-dns:v0.20.0': '2027-01-08',
  // It is the last of version 4. The changelog of version 5 names no advisory.
  'docker.io/goacme/lego:v4.35.2': '2027-01-08',
  // 0.5.1 has a Go without CVE-2026-111943. From 0.4.0 on, the webhook is made for external-dns 0.22.
  'docker.io/hetzner/external-dns-hetzner-webhook:v0.3.4': '2027-01-08',
};

const ageDaysMax = 30;
const dayMs = 86_400_000;

/** One sentence for each pin whose check is missing or too old. */
export function stalePins(nowMs: number, checks = pinChecks): string[] {
  return pinnedImages.flatMap((image) => {
    const date = checks[image];
    const ageDays = Math.floor((nowMs - Date.parse(date ?? '')) / dayMs);
    if (ageDays <= ageDaysMax) return [];
    const state =
      date === undefined ? 'has never been checked' : `was last checked on ${date}, over ${ageDaysMax} days ago`;
    return `${image} ${state}; read its advisories, move the pin if need be, and note the date in tools/release/pins.ts`;
  });
}
