/** The result of checking one prerequisite of PKCS #11 applications. */
export interface Finding {
  readonly what: string;
  readonly isFine: boolean;
  /** advice or information */
  readonly advice?: string;
}

export const fine = (what: string, advice?: string): Finding => ({
  what,
  isFine: true,
  ...(advice !== undefined && { advice }),
});
export const wrong = (what: string, advice: string): Finding => ({ what, isFine: false, advice });
