/** The building blocks of the console API's types. */

/** Keys, prefixes and values are always bytes, in standard base64. */
export type Base64 = string;
export type Empty = Record<string, never>;

export interface Call<Request, Response = Empty> {
  readonly request: Request;
  readonly response: Response;
}
