import { texts } from './texts'

/** needed is the fault of a field that has to be filled and is not. */
export const needed = (text: string): string | null => (text.trim() ? null : texts.common.required)

/** neededNumber is needed for a NumberInput, whose empty or partial text must not become 0. */
export const neededNumber = (value: number | string): string | null => (/\d/.test(String(value)) ? null : texts.common.required)
