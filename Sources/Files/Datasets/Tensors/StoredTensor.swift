// Describes one tensor of a file.

/// The name, shape and type of a tensor in a file.
package struct StoredTensor: Sendable, Equatable {
    package let name: String
    /// The extents, of which the last varies fastest. Empty for a single number.
    package let shape: [Int]
    package let type: TensorType
    /// The bytes of all elements, without compression.
    package let byteCount: Int

    /// The number of elements.
    package var count: Int { shape.reduce(1, *) }

    package init(name: String, shape: [Int], type: TensorType, byteCount: Int) {
        self.name = name
        self.shape = shape
        self.type = type
        self.byteCount = byteCount
    }

    /// The product of a shape; nil if an extent is negative, or if the size overflows with elements of 8 bytes.
    static func elements(of shape: [Int]) -> Int? {
        var count = 1
        for extent in shape {
            let (product, overflow) = count.multipliedReportingOverflow(by: extent)
            if extent < 0 || overflow { return nil }
            count = product
        }
        return count <= Int.max / 8 ? count : nil
    }
}
