import { ENDPOINT_SETTINGS } from './groups/aws-endpoint.js';
import { CLOUDHSM_SETTINGS } from './groups/cloudhsm-api.js';
import { INSTALLATION_SETTINGS } from './groups/installation.js';
import { KMS_AND_S3_SETTINGS } from './groups/kms-and-s3.js';
import { MACHINE_SETTINGS } from './groups/machines.js';
import { PKCS11_SETTINGS } from './groups/pkcs11.js';
import { XKS_SETTINGS } from './groups/xks.js';
import type { Setting } from './setting.js';

/** The port of `up`, unless another installation is already using it. */
export const DEFAULT_AWS_PORT = 4_599;

/**
 * Every setting of an installation. The flags of `up` and `run`, the options of `startKeyspan`, the
 * daemon's arguments and `keyspan.yaml` all derive from this table. So does
 * docs/reference/configuration.md, which describes a setting with its help text and its doc
 * comment, under the line comment above it in its group.
 */
export const SETTINGS = {
  ...INSTALLATION_SETTINGS,
  ...MACHINE_SETTINGS,
  ...ENDPOINT_SETTINGS,
  ...KMS_AND_S3_SETTINGS,
  ...XKS_SETTINGS,
  ...CLOUDHSM_SETTINGS,
  ...PKCS11_SETTINGS,
} as const satisfies Record<string, Setting>;

export type SettingName = keyof typeof SETTINGS;
export type SettingValue<N extends SettingName> = ReturnType<
  (typeof SETTINGS)[N]['type']['schema']
>;
type WithDefault = {
  [N in SettingName]: (typeof SETTINGS)[N] extends { default: unknown } ? N : never;
}[SettingName];

/** The value of each setting. Those without a default may be unset. */
export type Settings = { readonly [N in WithDefault]: SettingValue<N> } & {
  readonly [N in Exclude<SettingName, WithDefault>]?: SettingValue<N>;
};

export const nameVariable = (name: SettingName): string =>
  `KEYSPAN_${name.replaceAll(/[A-Z]/g, '_$&').toUpperCase()}`;

export type NamedSetting = Setting & { readonly name: SettingName };

/** The table as a list. */
export const ALL_SETTINGS = Object.entries(SETTINGS).map(([name, setting]): NamedSetting => ({
  ...(!('flagOnly' in setting) && { variable: nameVariable(name as SettingName) }),
  ...setting,
  name: name as SettingName,
}));
