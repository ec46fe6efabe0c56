/** The result of checking one prerequisite of PKCS #11 applications. */
export interface Finding {
  readonly what: string;
  readonly isFine: boolean;
  /** it may surprise the user, but does not make `doctor` fail */
  readonly isWarning?: true;
  /** advice or information */
  readonly advice?: string;
}

export const fine = (what: string, advice?: string): Finding => ({
  what,
  isFine: true,
  ...(advice !== undefined && { advice }),
});
export const wrong = (what: string, advice: string): Finding => ({ what, isFine: false, advice });
export const warning = (what: string, advice: string): Finding => ({
  ...fine(what, advice),
  isWarning: true,
});
