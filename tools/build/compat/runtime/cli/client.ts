// What the command line's own kubeconfig reader exported.

import { findKubeconfigs } from '../../../../../runtime/client/kubeconfig-choice.ts';
import type { KubeconfigFlags } from '../../../../../runtime/client/kubeconfig-choice.ts';

export interface Kubeconfig {
  readonly 'current-context': string;
  readonly contexts: readonly {
    readonly name: string;
    readonly context: { readonly cluster: string; readonly user: string };
  }[];
  readonly clusters: readonly {
    readonly name: string;
    readonly cluster: { readonly server: string; readonly 'certificate-authority-data'?: string };
  }[];
  readonly users: readonly {
    readonly name: string;
    readonly user: { readonly 'client-certificate-data'?: string; readonly 'client-key-data'?: string };
  }[];
}

export const findKubeconfig = (flags: KubeconfigFlags): string => findKubeconfigs(flags)[0];
