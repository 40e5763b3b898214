// Gives each field of a libffm file its own features. The reading thread calls it, and all cores work.

internal import Platform
internal import Synchronization

/// The pairs `FIELD:INDEX` of all nonzeros of a libffm file.
///
/// With F fields kept apart, a pair is the feature F * INDEX + FIELD, counted from 0. So a later file may have larger
/// indices. If the file has numbered its features across all fields, F is 1 and the field is ignored.
///
/// The arrays must outlive this value.
@safe struct FieldNumbering {
    let fields: UnsafeMutablePointer<UInt32>
    /// Each index minus 1, as `RowParser` stores it. Index 0 wraps around, so `&+ 1` restores any index.
    let indices: UnsafeMutablePointer<UInt32>
    let values: UnsafeMutablePointer<Float>
    let count: Int
    let greatestIndex: Int

    /// A model of this many features is small enough for any file.
    private static let smallModelFeatures = 1 << 22

    /// The F that keeps different features apart: 1 unless several fields use one index.
    ///
    /// Hashed indices collide on purpose, to limit the model's size. So a large model also needs a sign that the fields
    /// number their features independently: most of them use the index 0 or 1.
    func neededFieldCount() throws(InputError) -> Int {
        let greatestFields = Blocks.map(of: count) { block in
            block.reduce(0) { unsafe max($0, Int(fields[$1])) }
        }
        let fieldCount = (greatestFields.max() ?? 0) + 1
        guard let features = featureCount(fieldCount: fieldCount) else { return 1 }
        if features > Self.smallModelFeatures {
            let fieldsWithLowIndex = Blocks.map(of: count) { block in
                Set(block.filter { unsafe indices[$0] &+ 1 <= 1 }.map { unsafe fields[$0] })
            }
            let mostHaveLowIndex = 2 * Set(fieldsWithLowIndex.joined()).count > fieldCount
            if !mostHaveLowIndex { return 1 }
        }
        return try sharesIndex() ? fieldCount : 1
    }

    /// Replaces the indices with features, and returns their number. A field beyond `fieldCount` has no features, so
    /// its values become 0.
    func keepApart(fieldCount: Int, in name: String) throws(InputError) -> Int {
        guard let features = featureCount(fieldCount: fieldCount) else {
            throw InputError(
                at: name, found: "the index \(greatestIndex)",
                expected: "indices below \(Int(UInt32.max) / fieldCount), for the model's \(fieldCount) fields")
        }
        let stride = UInt32(fieldCount)
        Blocks.forEach(of: count) { block in
            for k in block {
                let isKnown = unsafe fields[k] < stride
                unsafe indices[k] = isKnown ? stride * (indices[k] &+ 1) + fields[k] : 0
                if !isKnown { unsafe values[k] = 0 }
            }
        }
        return features
    }

    /// Nil if the features would not fit into 32 bits.
    private func featureCount(fieldCount: Int) -> Int? {
        let indexCount = greatestIndex + 1
        return indexCount <= Int(UInt32.max) / fieldCount ? indexCount * fieldCount : nil
    }

    /// Whether two fields use one index. Independently numbered fields share the small indices, so only those are
    /// checked.
    private func sharesIndex() throws(InputError) -> Bool {
        let limit = min(greatestIndex + 1, Self.smallModelFeatures)
        let pages = try PageBuffer<UInt32>(count: limit)
        // For each index, 1 more than the first field that was seen with it; 0 until then.
        let owners = unsafe pages.pointer
        let shared = Blocks.firstIndex(of: count) { k in
            let index = unsafe Int(indices[k] &+ 1)
            guard index < limit else { return false }
            let field = unsafe fields[k] + 1
            let owner = unsafe (owners + index).atomic
            // Relaxed ordering suffices: an owner guards no other memory, and never changes once it is set.
            if unsafe owner.pointee.load(ordering: .relaxed) == field { return false }
            let earlier = unsafe owner.pointee.compareExchange(expected: 0, desired: field, ordering: .relaxed).original
            return earlier != 0 && earlier != field
        }
        withExtendedLifetime(pages) {}
        return shared != nil
    }
}
