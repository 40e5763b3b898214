// Lets a program's arrays stand for a data file. Any thread may lend and read them.

package import Platform

/// Arrays in a program's memory. While they are lent, their path opens them as if they were an NPZ file.
package struct LentArrays: NamedArrays, Sendable {
    private static let byPath = Locked<[String: LentArrays]>([:])

    let name: String
    private let arrays: [(key: String, array: RawArray)]

    /// The program must keep the memory unchanged until it takes the arrays back.
    package static func lend(_ arrays: [(key: String, array: RawArray)], as path: String) throws(InputError) {
        try byPath.withLock { lent throws(InputError) in
            if lent[path] != nil { throw InputError(at: path, "is lent already") }
            lent[path] = LentArrays(name: path, arrays: arrays)
        }
    }

    package static func takeBack(_ path: String) throws(InputError) {
        if byPath.withLock({ $0.removeValue(forKey: path) }) == nil { throw InputError(at: path, "is not lent") }
    }

    package static func at(_ path: String) -> LentArrays? { byPath.withLock { $0[path] } }

    package var byteCount: Int { arrays.reduce(0) { unsafe $0 + $1.array.bytes.count } }

    func forEachArray(_ body: (NamedArray) throws(InputError) -> Void) throws(InputError) {
        for (key, array) in arrays { try body(NamedArray(key, of: name, .memory(array))) }
    }
}
