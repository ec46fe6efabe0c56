// What the parts of the kit pass to each other through vitest's `provide`.

/** The name of the engine's arguments by option, which go from the plugin to the global setup. */
export const ARGUMENTS = 'keyspan:arguments';
/** The name of the `Handover`, which goes from the global setup to the workers. */
export const HANDOVER = 'keyspan:installation';

export type Arguments = Readonly<Record<string, readonly string[]>>;

export interface Variables {
  /** the variables to set */
  readonly env: Readonly<Record<string, string>>;
  /** the variables to remove */
  readonly unset: readonly string[];
}

export interface Handover extends Variables {
  readonly home: string;
  /** whether vitest may run the project's files in several workers at once */
  readonly hasSeveralWorkers: boolean;
}

/** Takes the place of the `Handover` if the installation has not started for a rerun. */
export interface FailedStart {
  readonly failure: string;
}
