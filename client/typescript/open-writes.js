// A grant with an unknown outcome may be applied after its revocation. So a delete that covers such
// an open write is sent at once, and again after the write is settled, as in the Go client.

const maxOpenSize = 10_000; // updates, filters and guards in all open writes

/** @typedef {(relationship: any) => boolean} Covers tells whether a delete may remove the relationship of a message */

/**
 * @typedef {object} OpenWrite
 * @property {any[]} grants the messages of the relationships that it creates or replaces
 * @property {number} size its updates, filters and guards
 * @property {number} repeatUntil
 * @property {(deadline: number) => Promise<void>} settle rejects if there is no result
 */

/** Holds the open writes by key. It forgets those that are too old to repeat, and the oldest when it is full. */
export function openWrites() {
  /** @type {Map<string, OpenWrite>} */
  const writes = new Map();
  let size = 0;

  /** @param {string} key */
  function remove(key) {
    size -= writes.get(key)?.size ?? 0;
    writes.delete(key);
  }

  return {
    remove,

    /** @param {string} key @param {OpenWrite} write */
    add(key, write) {
      if (!write.grants.length || writes.has(key)) return;
      writes.set(key, write);
      size += write.size;
      for (const oldest of writes.keys()) {
        if (size <= maxOpenSize) break;
        remove(oldest);
      }
    },

    /**
     * Call it before the delete is sent, because another call may settle the writes, and so apply them, in the meantime.
     * @param {Covers} covers @param {string} [ownKey] a repetition does not revert itself
     */
    covered(covers, ownKey) {
      const found = [];
      for (const [key, write] of writes) {
        if (performance.now() >= write.repeatUntil) remove(key);
        else if (key !== ownKey && write.grants.some(covers)) found.push(write);
      }
      return found;
    },
  };
}

/** @param {any} a @param {any} b */
export const sameObject = (a, b) => a.objectType === b.objectType && a.objectId === b.objectId;

/** @param {any} object @returns {Covers} */
export const naming = (object) => (r) => sameObject(r.resource, object) || sameObject(r.subject.object, object);

/** @param {any} a @param {any} b */
const sameRelationship = (a, b) =>
  sameObject(a.resource, b.resource) &&
  a.relation === b.relation &&
  sameObject(a.subject.object, b.subject.object) &&
  a.subject.optionalRelation === b.subject.optionalRelation;

/** Selects as the server does. @param {any} filter @param {any} r */
function matches(filter, r) {
  const who = filter.optionalSubjectFilter;
  if (filter.resourceType && filter.resourceType !== r.resource.objectType) return false;
  if (filter.optionalResourceId && filter.optionalResourceId !== r.resource.objectId) return false;
  if (filter.optionalRelation && filter.optionalRelation !== r.relation) return false;
  if (!who) return true;
  return sameObject({ objectType: who.subjectType, objectId: who.optionalSubjectId }, r.subject.object) && who.optionalRelation.relation === r.subject.optionalRelation;
}

/** @param {any} update */
export const isDelete = (update) => update.operation === "OPERATION_DELETE";

/** @param {{ updates?: any[], deletes?: any[], object?: object }} body of one transaction @returns {Covers} */
export function deletedBy({ updates = [], deletes = [], object }) {
  if (object) return naming(object);
  return (r) => updates.some((u) => isDelete(u) && sameRelationship(u.relationship, r)) || deletes.some((filter) => matches(filter, r));
}

/** Only the server knows a tenant's objects, so this goes by their types. @param {any} cascade @returns {Covers} */
export function cascadedBy({ object, relations, owns }) {
  if (owns) return () => true; // the subjects of a relation may have any type
  const types = relations.map((/** @type {string} */ relation) => relation.split("#")[0]);
  return (r) => naming(object)(r) || types.includes(r.resource.objectType) || types.includes(r.subject.object.objectType);
}
