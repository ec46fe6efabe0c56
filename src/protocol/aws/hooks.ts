// The start scripts of LocalStack, as its entry point tells the daemon about them.
export const HOOK_STAGES = ['BOOT', 'START', 'READY', 'SHUTDOWN'] as const;
export type HookStage = (typeof HOOK_STAGES)[number];

/** In the form of `/_localstack/init`. */
export interface HookState {
  readonly completed: Record<HookStage, boolean>;
  readonly scripts: readonly {
    readonly stage: HookStage;
    readonly name: string;
    state: 'UNKNOWN' | 'RUNNING' | 'SUCCESSFUL' | 'ERROR';
  }[];
}

/** Marks the processes of hooks and of `awslocal`, whose requests are set-up. */
export const SET_UP_VARIABLE = 'KEYSPAN_SET_UP';

/** Keyspan's services, as LocalStack's `SERVICES` and its health route name them. */
export const SERVICE_NAMES = ['cloudhsmv2', 'cloudtrail', 'ec2', 'iam', 'kms', 'logs', 's3', 'sts'];

/**
 * Both empty the installation and run its hooks again. A restart is answered before the hooks,
 * because its client polls the health route. A reset is answered after them.
 */
export type RestartKind = 'restart' | 'reset';

export type RestartResult =
  | { readonly outcome: 'done'; readonly failedHooks?: readonly string[] }
  | { readonly outcome: 'refused' | 'failed'; readonly message: string };

/** The daemon sends a `RestartKind` here, and the entry point answers with the result as JSON. */
export const findRestartSocket = (stateFile: string): string => `${stateFile}.sock`;
