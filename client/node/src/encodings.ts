/** Decompresses the changes of a watch page. Pure. */
import { constants, inflateSync, zstdDecompressSync } from "node:zlib";

export const DECODED_MAX = 6 << 20;
/** The smallest window of zstd that holds DECODED_MAX. */
const WINDOW_LOG_MAX = 23;

type Decompress = (encoded: Uint8Array, options: { maxOutputLength: number }) => Buffer;

const DECOMPRESSORS = new Map<string, Decompress>([
  ["zstd", (encoded, options) => zstdDecompressSync(encoded, { ...options, params: { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX } })],
  ["deflate", inflateSync],
]);

/** The supported encodings, in order of preference. */
export const ENCODINGS = [...DECOMPRESSORS.keys()];

/** Returns the decompressed bytes, or undefined if the data is invalid or its decompressed length is not `size`.
 * Decompression stops as soon as the output exceeds `size`. */
export function decompress(encoding: string, encoded: Uint8Array, size: number): Buffer | undefined {
  if (!(size > 0 && size <= DECODED_MAX)) return undefined;
  try {
    const decoded = DECOMPRESSORS.get(encoding)?.(encoded, { maxOutputLength: size });
    return decoded?.length === size ? decoded : undefined;
  } catch {
    return undefined;
  }
}
