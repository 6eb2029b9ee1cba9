import type { IndexInfo } from "./catalog.ts";
import type { JsonObject } from "./values/json.ts";
import { encodeKeyPart, getField } from "./values/order-key.ts";

/** One version of a document. Transactions and the read cache share it, so it is parsed and indexed at most once. */
export class StoredDocument {
  #value: JsonObject | undefined;
  #bytes = -1;
  #isPlain: boolean | undefined;
  #indexes: readonly IndexInfo[] | undefined;
  #keys: readonly string[] | undefined;
  readonly json: string;

  constructor(json: string, value?: JsonObject) {
    this.json = json;
    this.#value = value;
  }

  static of(value: JsonObject): StoredDocument {
    return new StoredDocument(JSON.stringify(value), value);
  }

  /** The parsed document. It is shared, so copy it before you change it or pass it to a function. */
  get value(): JsonObject {
    return (this.#value ??= JSON.parse(this.json) as JsonObject);
  }

  get bytes(): number {
    if (this.#bytes === -1) this.#bytes = Buffer.byteLength(this.json);
    return this.#bytes;
  }

  /** Whether the document has no int64, bytes or special float, so that its JSON form is also its JavaScript form. */
  get isPlain(): boolean {
    return (this.#isPlain ??= !this.json.includes('{"$'));
  }

  /**
   * Returns the document's key in each index. If an index's fields are unchanged from `previous`, that version's key is
   * reused.
   */
  keys(
    indexes: readonly IndexInfo[],
    internalId: string,
    previous?: StoredDocument | null,
  ): readonly string[] {
    if (this.#indexes === indexes) return this.#keys!;
    const { value } = this;
    const known = previous?.keys(indexes, internalId);
    this.#keys = indexes.map((index, position) =>
      known !== undefined && hasSameFields(index, previous!.value, value)
        ? known[position]!
        : indexKey(index, value, internalId),
    );
    this.#indexes = indexes;
    return this.#keys;
  }
}

function hasSameFields({ fields }: IndexInfo, a: JsonObject, b: JsonObject): boolean {
  for (const field of fields) if (getField(a, field) !== getField(b, field)) return false;
  return true;
}

/** The key of a document in an index: its fields, then its internal id, which begins with the creation time. */
export function indexKey(index: IndexInfo, document: JsonObject, internalId: string): string {
  let key = "";
  for (const field of index.fields) key += encodeKeyPart(getField(document, field));
  return key + internalId;
}
