// The requests to, and reports from, the process that examines a PKCS #11 module.

export type ModuleQuestion = ShowQuestion | ProbeQuestion | GcmQuestion;

export interface ShowQuestion {
  readonly kind: 'show';
  /** the module's path */
  readonly library: string;
  readonly pin?: string | undefined;
  /** the label of the token to log in to */
  readonly token?: string | undefined;
}

/** Asks whether the module can be used as an HSM backend. Finding out creates a token. */
export interface ProbeQuestion {
  readonly kind: 'probe';
  readonly library: string;
  /** an empty slot to use; if absent, the module is configured with an empty token directory */
  readonly slot?: number | undefined;
  /** mechanisms that HSMs need, without the prefix CKM_ */
  readonly mechanisms: readonly string[];
}

/** Asks for AES-GCM without additional data. What matters is whether the process survives. */
export interface GcmQuestion {
  readonly kind: 'gcm';
  readonly library: string;
  /** an empty folder for a token */
  readonly directory: string;
}

export interface ProbeReport {
  readonly description: string;
  readonly manufacturer: string;
  /** features that HSMs need and the module lacks */
  readonly problems: readonly string[];
  /** what C_Decrypt returns for a wrong AES-GCM tag, without the prefix CKR_ */
  readonly gcmFailures: readonly string[];
}

/** One message per line: each call into the module as it begins, and finally the outcome. */
export type ModuleMessage =
  | { readonly call: string }
  | { readonly report: unknown }
  /** a call that failed, with its return value `CKR_…` */
  | { readonly failed: string; readonly returned: string }
  | { readonly refusal: string };

export interface ModuleReport {
  readonly library: string;
  readonly description: string;
  readonly manufacturer: string;
  readonly version: string;
  /** the version of the PKCS #11 standard */
  readonly cryptoki: string;
  readonly slots: readonly SlotReport[];
}

export interface SlotReport {
  readonly id: number;
  readonly description: string;
  readonly token?: TokenReport;
}

export interface TokenReport {
  readonly label: string;
  readonly manufacturer: string;
  readonly model: string;
  readonly serial: string;
  /** names without the prefix CKF_ */
  readonly flags: readonly string[];
  readonly mechanisms: readonly MechanismReport[];
  readonly objects: readonly ObjectReport[];
  /** whether the object list was truncated */
  readonly isCut: boolean;
}

export interface MechanismReport {
  /** the standard's name, or its number */
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** names without the prefix CKF_ */
  readonly uses: readonly string[];
}

export interface ObjectReport {
  readonly class: string;
  readonly type: string;
  readonly label: string;
  /** hexadecimal */
  readonly id: string;
}
