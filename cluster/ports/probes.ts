// The port that runs the action of a probe or lifecycle hook against a container, whatever its runtime.

/**
 * Each `run` gets one reply. `timeoutMs` leaves out the node's own delays, such as the time to start a command, up to
 * `probeLimits.nodeSlackMs`. A command that is still running by then is killed.
 */
export interface ProbesPort {
  run(op: string, request: ProbeRequest): void;
}

export interface ProbeRequest {
  readonly container: string;
  readonly sandbox: string;
  readonly podIP: string;
  readonly action: ProbeAction;
  readonly timeoutMs: number;
}

export type ProbeAction =
  | { readonly type: 'exec'; readonly command: readonly string[] }
  | { readonly type: 'tcp'; readonly host: string; readonly port: number }
  | { readonly type: 'grpc'; readonly host: string; readonly port: number; readonly service: string }
  /** Fails only if the pod is known to listen on no TCP or UDP port or, with `isInUse`, to have no client at any. */
  | { readonly type: 'listens'; readonly host: string; readonly port?: undefined; readonly isInUse?: true }
  | HttpAction;

export interface HttpAction {
  readonly type: 'http';
  readonly scheme: 'http' | 'https';
  readonly host: string;
  readonly port: number;
  readonly path: string;
  readonly headers: readonly { readonly name: string; readonly value: string }[];
  /** For hooks: any response is a success, whatever its status code. */
  readonly anyStatus: boolean;
}

export interface ProbeResult {
  /** `unknown`: the action couldn't be tried, so the result says nothing about the container. */
  readonly outcome: 'success' | 'failure' | 'unknown';
  readonly message: string;
  /** Why a success may say little about the container, such as a redirect that wasn't followed. */
  readonly warning?: string;
}
