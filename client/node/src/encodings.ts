/** Decompresses the changes of a watch page, in the formats that this version of Node supports. Pure. */
import zlib from "node:zlib";

export const DECODED_MAX = 6 << 20;
/** The smallest window of zstd that holds DECODED_MAX. */
const WINDOW_LOG_MAX = 23;

type Decompress = (encoded: Uint8Array, options: { maxOutputLength: number; params?: { [name: number]: number } }) => Buffer;

// Node has zstd from version 22.15 on.
const { zstdDecompressSync, constants } = zlib as unknown as { zstdDecompressSync?: Decompress; constants: { ZSTD_d_windowLogMax: number } };
const DECOMPRESSORS = new Map<string, Decompress>();
if (zstdDecompressSync) {
  const params = { [constants.ZSTD_d_windowLogMax]: WINDOW_LOG_MAX };
  DECOMPRESSORS.set("zstd", (encoded, options) => zstdDecompressSync(encoded, { ...options, params }));
}
DECOMPRESSORS.set("deflate", zlib.inflateSync);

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
