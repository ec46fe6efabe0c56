import { port } from './setting-types.js';
import { ALL_SETTINGS, type SETTINGS, type SettingName, type SettingValue } from './settings.js';

type CamelCase<S> = S extends `${infer A}-${infer B}` ? `${A}${Capitalize<CamelCase<B>>}` : S;
type OptionName<Row> = Row extends { flag: `--${infer Flag}`; help: string }
  ? CamelCase<Flag extends `no-${infer N}` | `${infer N} <${string}` ? N : Flag>
  : never;

/** The flags of `keyspan up` as options: `--xks-port` is `xksPort`, `--no-cluster` is `cluster`. */
export type DaemonOptions = {
  readonly [N in SettingName as OptionName<(typeof SETTINGS)[N]>]?: SettingValue<N> extends string
    ? string
    : SettingValue<N>;
};

/** The settings that have a flag. `long` is the bare flag, and `option` its name as an option. */
export const FLAGS = ALL_SETTINGS.flatMap(({ flag, ...setting }) => {
  if (flag === undefined) return [];
  const long = flag.replace(/^--| .*/g, '');
  const option = long.replace(/^no-/, '').replaceAll(/-./g, (dash) => dash.slice(1).toUpperCase());
  return [{ ...setting, flag, long, option: option as keyof DaemonOptions }];
});

/** Only `keyspan up` itself recovers an installation. */
export const FLAGS_WITHOUT_RECOVERY = FLAGS.filter(
  ({ name }) => name !== 'recover' && name !== 'adoptStore',
);

export const PORT_FLAGS = FLAGS.filter(({ type }) => type === port);

type Flag = (typeof FLAGS)[number];

/** The flag that gives a setting this value, without an argument. */
export const nameFlag = ({ long, negatedHelp }: Flag, value: unknown): string =>
  negatedHelp !== undefined && value === false ? `--no-${long}` : `--${long}`;

/** The command-line arguments that give a setting this value. */
export function formatFlag(flag: Flag, value: unknown): string[] {
  const { long, type, negatedHelp, default: unset } = flag;
  if (value === undefined) return [];
  if (negatedHelp !== undefined) return [nameFlag(flag, value)];
  if (type.kind === 'switch') return Boolean(value) === Boolean(unset) ? [] : [`--${long}`];
  return [value as string | number | string[]]
    .flat()
    .flatMap((item) => [`--${long}`, String(item)]);
}
