// Writes the headers of tensor files.

internal import Platform

/// A format in which tensors are written. The raw value is the file extension.
package enum TensorFormat: String, CaseIterable, Sendable {
    case npy = ".npy"
    case safetensors = ".safetensors"

    /// The bytes before the elements of `tensors`, which follow in this order, little-endian and row-major.
    ///
    /// Throws at `place` if the format cannot hold the tensors. Only safetensors keeps `metadata`.
    package func header(of tensors: [StoredTensor], metadata: [String: String] = [:], at place: String) throws
        -> [UInt8]
    {
        switch self {
        case .npy: return try Self.numPyHeader(of: tensors, at: place)
        case .safetensors:
            guard !tensors.contains(where: { $0.name == SafeTensorsHeader.metadataKey }) else {
                throw InputError(
                    at: place, found: "a tensor \"\(SafeTensorsHeader.metadataKey)\"",
                    expected: "another name, because safetensors reserves this one")
            }
            return try SafeTensorsHeader(tensors, metadata: metadata).bytes()
        }
    }

    private static func numPyHeader(of tensors: [StoredTensor], at place: String) throws(InputError) -> [UInt8] {
        guard tensors.count == 1 else {
            throw InputError(
                at: place, found: "an .npy file for \(tensors.count) tensors",
                expected: "a .safetensors file, or \(Setting("tensors")) with the name of one tensor")
        }
        // NumPy's arrays have at most 64 dimensions.
        guard let type = tensors[0].type.numPyName, tensors[0].shape.count <= 64 else {
            throw InputError(
                at: place, found: "an .npy file for \(tensors[0].type) in the shape \(tensors[0].shape)",
                expected: "a .safetensors file")
        }
        let shape = tensors[0].shape.map { "\($0)," }.joined(separator: " ")
        var text = Array("{'descr': '\(type)', 'fortran_order': False, 'shape': (\(shape)), }".utf8)
        // Ten bytes precede the text: the magic string, the version 1.0 and the text's length. Spaces and a newline
        // align the elements to 64 bytes.
        text += [UInt8](repeating: UInt8(ascii: " "), count: 63 - (10 + text.count) % 64) + [UInt8(ascii: "\n")]
        return NPYHeader.magic + [1, 0, UInt8(text.count % 256), UInt8(text.count / 256)] + text
    }
}
