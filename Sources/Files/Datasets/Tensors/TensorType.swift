// Names the types of elements in tensor files, and converts floats of these types.

internal import CodecKernels
internal import Kernels
internal import Platform

/// The type of a tensor's elements. Types that are unknown here are kept by their name.
package struct TensorType: Hashable, Sendable, CustomStringConvertible {
    /// The type's name in safetensors, such as `BF16`.
    package let description: String

    package static let float32 = TensorType("F32")

    package init(_ name: String) { description = name }

    /// The types that the NPY reader (`NumberType`) lacks, by their NPY codes. NumPy has no bfloat16, and saves it as
    /// two untyped bytes. A single untyped byte could be any of several 8-bit types, so it is read as a byte.
    private static let numPyAliases = [
        "<V2": "BF16", "|V2": "BF16", "<V1": "U8", "|V1": "U8", "<f1": "F8_E5M2", "|f1": "F8_E5M2", "<c8": "C64",
    ]
    static let numPyAliasSizes = numPyAliases.compactMapValues { known[$0]?.bytes }

    init(_ header: NPYHeader) {
        self = header.alias.flatMap { Self.numPyAliases[$0] }.map { TensorType($0) } ?? TensorType(header.type)
    }

    private init(_ type: NumberType) {
        switch type.kind {
        case .real: self.init("F\(8 * type.byteCount)")
        case .signed: self.init("I\(8 * type.byteCount)")
        case .unsigned: self.init("U\(8 * type.byteCount)")
        case .truth: self.init("BOOL")
        }
    }

    /// The bytes of an element, and NumPy's name for the type.
    private static let known: [String: (bytes: Int, numPy: String?)] = [
        "F16": (2, "<f2"), "BF16": (2, nil), "F32": (4, "<f4"), "F64": (8, "<f8"), "BOOL": (1, "|b1"),
        "I8": (1, "|i1"), "I16": (2, "<i2"), "I32": (4, "<i4"), "I64": (8, "<i8"),
        "U8": (1, "|u1"), "U16": (2, "<u2"), "U32": (4, "<u4"), "U64": (8, "<u8"),
        "F8_E4M3": (1, nil), "F8_E5M2": (1, nil), "C64": (8, "<c8"),
    ]

    /// The bytes of an element; nil for an unknown type.
    package var byteCount: Int? { Self.known[description]?.bytes }
    /// Whether the elements are floats of 8 to 64 bits, which codecs can encode.
    package var isFloat: Bool { ["F16", "BF16", "F32", "F64"].contains(description) || byteFloat != nil }
    /// The format of floats of 8 bits; nil for other types.
    package var byteFloat: ByteFloat? {
        if description == "F8_E4M3" { return .e4m3 }
        return description == "F8_E5M2" ? .e5m2 : nil
    }
    /// The type's code in an NPY header; nil if NumPy has no such type.
    var numPyName: String? { Self.known[description]?.numPy }

    /// Converts `count` little-endian floats of this type, at any address, to float32. Returns whether all results
    /// are finite. If not, the results are undefined.
    func convert(_ count: Int, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Float>) -> Bool {
        if let values = byteFloat?.values {
            for k in 0..<count { unsafe target[k] = values[Int(raw.load(fromByteOffset: k, as: UInt8.self))] }
            return unsafe firstNonFinite(target, count: count) == count
        }
        switch description {
        case "F32": return unsafe copyFinite(into: target, from: raw, count: count)
        case "F64":
            unsafe NumberType(kind: .real, byteCount: 8).convert(count, at: raw, into: target)
            return unsafe firstNonFinite(target, count: count) == count
        case "F16", "BF16":
            let halves = HalfFloats(description == "F16" ? .fp16 : .bf16, count: count, instructions: .best)
            // The codec for 16-bit floats, without any scaling. It returns nil if all values are finite.
            return unsafe halves.decode(raw, exponent: 0, adding: false, scale: 1, into: target) == nil
        default: preconditionFailure("\(self) is not a type of floats")
        }
    }

    /// Element `index` of little-endian floats of this type. Too slow for whole tensors.
    func value(_ index: Int, at raw: UnsafeRawPointer) -> Double {
        func load<Value: BitwiseCopyable>(_: Value.Type) -> Value {
            unsafe raw.loadUnaligned(fromByteOffset: index * MemoryLayout<Value>.size, as: Value.self)
        }
        if let byteFloat { return Double(byteFloat.values[Int(load(UInt8.self))]) }
        return switch description {
        case "F16": Double(load(Float16.self))
        case "BF16": Double(Float(bitPattern: UInt32(load(UInt16.self)) << 16))
        case "F32": Double(load(Float.self))
        default: load(Double.self)
        }
    }
}
