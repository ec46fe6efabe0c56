import type { Command } from 'commander';

/** Runs a command after its module is loaded, and records its exit code. */
export type Act = (run: () => Promise<number>) => Promise<void>;

/** Adds the options that all commands share. */
export type WithShared = (command: Command) => Command;

/** The options that all commands share. */
export interface SharedOptions {
  readonly home?: string;
  readonly json?: boolean;
}
