/** As in SoftHSM2, a token's slot id is the lowest 31 bits of its serial number. */
export const slotOfSerial = (serial: string): number => parseInt(serial.slice(-8), 16) % 2 ** 31;
