export interface TokenObject {
  /** such as CKO_SECRET_KEY */
  readonly class: string;
  /** of a key, such as CKK_AES */
  readonly type?: string;
  /** of a key: its bits, or its curve */
  readonly size?: string;
  readonly label: string;
  /** hexadecimal */
  readonly id: string;
  readonly isPrivate: boolean;
  /** of a key that was read from the token: its flags, such as CKA_SIGN */
  readonly attributes?: Readonly<Record<string, boolean>>;
}
