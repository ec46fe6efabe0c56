// The help names these formats, and must not load their readers.
export const MATERIAL_FORMATS = ['raw', 'hex', 'base64'] as const;
export type MaterialFormat = (typeof MATERIAL_FORMATS)[number];
