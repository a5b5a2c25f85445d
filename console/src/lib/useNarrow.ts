import { useMediaQuery } from '@mantine/hooks'

/** useNarrow tells whether the window has the layout of a phone. The style sheets use the same width. */
export const useNarrow = (): boolean => useMediaQuery('(max-width: 48em)', false, { getInitialValueInEffect: false })
