// Selects the tensors of a file that codecs can encode, and joins them into one gradient.

package import Datasets
package import Platform

extension Checkpoint {
    /// The tensors that match `--tensors`, and the names of matching entries that are not tensors.
    package func selection(matching pattern: String?) throws(InputError) -> (tensors: [StoredTensor], others: [String])
    {
        guard let pattern else { return (tensors, otherMembers) }
        let names = try TensorPattern(pattern).select(from: tensors.map(\.name) + otherMembers, of: name)
        return (tensors.filter { names.contains($0.name) }, otherMembers.filter(names.contains))
    }

    /// Splits the entries that match `--tensors` into the tensors that codecs can encode, and the names of the rest.
    /// Throws if no tensor can be encoded.
    package func floats(matching pattern: String?) throws(InputError) -> (tensors: [StoredTensor], skipped: [String]) {
        let (selected, others) = try selection(matching: pattern)
        let floats = selected.filter(\.isEncodable)
        let unencodable = selected.filter { !$0.isEncodable }
        guard !floats.isEmpty else {
            let found = unencodable.map { "\($0.name) (\($0.count == 0 ? "empty" : "\($0.type)"))" } + others
            throw InputError(
                at: name, found: found.isEmpty ? "no tensors" : "only " + found.abridged,
                expected: "a tensor of float8, float16, bfloat16, float32 or float64 that is not empty")
        }
        return (floats, unencodable.map(\.name) + others)
    }

    /// The elements of the tensors, one tensor after the other, and whether all are 0.
    package func joined(_ tensors: [StoredTensor]) throws(InputError) -> (values: [Float], isZero: Bool) {
        var values = [Float](repeating: 0, count: tensors.reduce(0) { $0 + $1.count })
        var start = 0
        do {
            for tensor in tensors {
                var all = values.mutableSpan
                var part = all._mutatingExtracting(start..<start + tensor.count)
                try file(of: tensor).read(tensor, into: &part)
                start += tensor.count
            }
        } catch {
            throw error as? InputError ?? InputError(at: name, found: "\(error)", expected: "a readable file")
        }
        return (values, values.allSatisfy { $0 == 0 })
    }
}

extension StoredTensor {
    package var isEncodable: Bool { type.isFloat && count > 0 }
}

extension [String] {
    /// The first few elements, and the number of the others.
    package var abridged: String { prefix(3).joined(separator: ", ") + (count > 3 ? " and \(count - 3) more" : "") }
}
