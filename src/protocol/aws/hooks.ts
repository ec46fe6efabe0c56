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

/** The entry point restarts when the daemon connects here. It answers with an error, or nothing. */
export const findRestartSocket = (stateFile: string): string => `${stateFile}.sock`;
