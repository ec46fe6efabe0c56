import type { Profile } from '../p11/mechanism-table.js';
import { action, returns } from '../action.js';
import { int, object, oneOf, optional, orElse, text } from '../schema.js';
import { CHECK_TARGETS, type CheckReport, type TracePage } from '../keyspan/pkcs11-trace.js';

const position = int({ min: 0, max: Number.MAX_SAFE_INTEGER });

/**
 * The console's views for applications: how to connect one, and what the connected ones do. Each
 * daemon answers them for its own machine.
 */
export const APPLICATION_VIEWS = {
  ApplicationList: action(object({}), returns<ApplicationList>()),
  /** changes whenever one of the token's objects does, and needs no session */
  TokenVersion: action(object({ serial: text({ max: 64 }) }), returns<{ version: string }>()),
  /** has no secrets */
  ConnectionShow: action(object({}), returns<Connection>()),
  ConnectionSecrets: action(object({}), returns<ConnectionSecrets>(), { console: 'button' }),
  /** traces and checks all calls for as long as it is repeated; with `from`, it waits a moment */
  TraceWatch: action(
    object({
      from: optional(object({ calls: position, refusals: position })),
      target: orElse(oneOf(...CHECK_TARGETS), 'cloudhsm'),
    }),
    returns<TraceUpdate>(),
  ),
  /** forgets the findings, and keeps the refusals so far out of later traces */
  TraceClear: action(object({}), returns()),
};

/** An application's sessions with one token. */
export interface TokenUse {
  readonly label: string;
  readonly sessions: number;
  /** the HSM user, or `user` or `security officer`; absent without a login */
  readonly login?: string | undefined;
}

export interface ConnectedApplication {
  /** its number in the trace */
  readonly application: number;
  /** absent if it uses p11-kit's client */
  readonly program?: string;
  readonly pid?: number;
  /** what it has loaded, such as "p11-kit's client" */
  readonly library: string;
  /** false if it connects through an ENI or the TCP port */
  readonly isLocal: boolean;
  /** its IP address, if it uses the TCP port */
  readonly peer?: string | undefined;
  readonly connectedMs: number;
  /** its own token directory, under `--softhsm` */
  readonly directory?: string | undefined;
  readonly tokens: readonly TokenUse[];
}

export interface ApplicationList {
  readonly profile: Profile;
  /** whether programs that load SoftHSM2 are served from their own token directories */
  readonly servesDirectories: boolean;
  /** the active clusters, which are the tokens unless the profile is `softhsm` */
  readonly slots: readonly { readonly slot: number; readonly cluster: string }[];
  readonly applications: readonly ConnectedApplication[];
}

/** What an application on the daemon's machine needs, apart from secrets. */
export interface Connection {
  /** the words that run `keyspan` in a shell, whatever its PATH and folder */
  readonly program: readonly string[];
  readonly endpoint: string;
  /** the path of the default cluster's CA certificate, which also signs the endpoint's */
  readonly ca: string;
  readonly accessKeyId: string;
  /** the default cluster's crypto-user, and the `EniIp` of one of its HSMs */
  readonly cloudHsm?: { readonly username: string; readonly address: string } | undefined;
  readonly socket: string;
  /** the paths of the PKCS #11 module and the JCE provider; absent until they are compiled */
  readonly module?: string | undefined;
  readonly jar?: string | undefined;
  /** the token that `keyspan env` names */
  readonly token?:
    | { readonly label: string; readonly slot: number; readonly isPinKnown: boolean }
    | undefined;
}

export interface ConnectionSecrets {
  readonly secretAccessKey: string;
  /** of the crypto-user */
  readonly password?: string | undefined;
  /** of the token, if the daemon knows it */
  readonly pin?: string | undefined;
}

export interface TraceUpdate {
  readonly calls: TracePage;
  /** the first update has the last refusals from before the trace began */
  readonly refusals: TracePage;
  readonly report: CheckReport;
}
