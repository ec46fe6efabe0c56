/** The AWS CLI's name for an action or a parameter: CustomKeyStoreId is custom-key-store-id. */
export const toCliName = (name: string): string =>
  name.replaceAll(/(?<=.)[A-Z]/g, '-$&').toLowerCase();
