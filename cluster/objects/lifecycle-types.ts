// Probes, lifecycle hooks and the other pod fields that control how containers start and stop.

export interface HttpGetAction {
  /** A number, or the name of one of the container's ports. */
  readonly port: number | string;
  readonly host?: string;
  readonly path?: string;
  readonly scheme?: 'HTTP' | 'HTTPS';
  readonly httpHeaders?: readonly { readonly name: string; readonly value: string }[];
}

/** What a probe or hook does. Exactly one field is set: `grpc` only in probes, `sleep` only in hooks. */
export interface Handler {
  readonly exec?: { readonly command: readonly string[] };
  readonly httpGet?: HttpGetAction;
  readonly tcpSocket?: { readonly port: number | string; readonly host?: string };
  readonly grpc?: { readonly port: number; readonly service?: string };
  readonly sleep?: { readonly seconds: number };
}

export interface Probe extends Handler {
  readonly initialDelaySeconds?: number;
  readonly periodSeconds?: number;
  readonly timeoutSeconds?: number;
  readonly successThreshold?: number;
  readonly failureThreshold?: number;
  readonly terminationGracePeriodSeconds?: number;
}

export interface ContainerLifecycle {
  /** Replaces the pod's. `Always` on an init container makes it a sidecar. */
  readonly restartPolicy?: string;
  /** The first rule that matches an exit code takes precedence over the policy. */
  readonly restartPolicyRules?: readonly {
    readonly action: string;
    readonly exitCodes?: { readonly operator: string; readonly values?: readonly number[] };
  }[];
  readonly startupProbe?: Probe;
  readonly readinessProbe?: Probe;
  readonly livenessProbe?: Probe;
  readonly lifecycle?: { readonly postStart?: Handler; readonly preStop?: Handler; readonly stopSignal?: string };
}

export interface ResourceFieldRef {
  /** For example `limits.cpu` or `requests.memory`. */
  readonly resource: string;
  readonly containerName?: string;
  readonly divisor?: string;
}
