import Foundation
import TestSupport

/// Small tensors whose sizes, types and errors all differ.
enum TensorFixtures {
    /// bfloat16, 8 x 4. Every row is 4, 2, 1, 1, so the squared norm is 176.
    static let matrix: [Float] = (0..<8).flatMap { _ in [4, 2, 1, 1] }
    /// float64, with the squared norm 100.
    static let vector: [Float] = [6, -8]

    static let checkpoint = safetensors([
        ("layer.weight", "BF16", [8, 4], rawBytes(matrix.map { UInt16($0.bitPattern >> 16) })),
        ("steps", "I64", [], rawBytes([Int64(7)])), ("layer.bias", "F64", [2], rawBytes(vector.map(Double.init))),
        ("empty", "F32", [0, 3], []),
    ])

    static func noise(_ count: Int) -> [Float] {
        var generator = SplitMix(seed: UInt64(count))
        return (0..<count).map { _ in Float.random(in: -1...1, using: &generator) }
    }
}
