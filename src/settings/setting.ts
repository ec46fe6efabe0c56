import type { SettingType } from './setting-types.js';

/** One row of the table of settings. Its name is the key in `keyspan.yaml`. */
export interface Setting {
  readonly type: SettingType;
  readonly default?: unknown;
  /** as `--help` shows it; in camel case, it is also an option of `startKeyspan` */
  readonly flag?: string;
  /** a flag without a help text is only known to the daemon */
  readonly help?: string;
  /** the help of `--no-…`, for a switch that means a third thing while it is unset */
  readonly negatedHelp?: string;
  /** by default the name in upper case, such as `KEYSPAN_XKS_PORT` */
  readonly variable?: string;
  /** applies to one start, so `keyspan.yaml` cannot set it */
  readonly flagOnly?: true;
  /** never shown in the status or in a warning */
  readonly secret?: true;
  /** another setting that must be set along with this one */
  readonly pairedWith?: string;
}
