// Checks and copies the description of a caller's problem.

import CRelaxed
import Platform
import Training

extension HostedProblem.Facts {
    /// The upper limit for counts, because row orders and message headers store them in 32 bits.
    private static let mostCount = Int(Int32.max)

    /// Copies the caller's struct. A field that is 0 or null keeps its default.
    init(_ pointer: UnsafePointer<relaxed_problem>) throws(InputError) {
        // Read only the first field, `size`, until it shows that the caller's struct has the expected length.
        let size = unsafe UnsafeRawPointer(try checked(pointer, "problem")).load(as: UInt.self)
        guard unsafe size == MemoryLayout<relaxed_problem>.size else {
            throw InputError(at: "size", found: "\(size)", expected: "sizeof(relaxed_problem)")
        }
        let given = unsafe pointer.pointee
        let parameterCount = unsafe try checked(given.parameter_count, in: 1...Self.mostCount, "parameter_count")
        let rows = unsafe try checked(given.row_count, in: 1...Self.mostCount, "row_count")
        unsafe self.init(
            name: given.name == nil ? "own model" : try text(given.name, "name"),
            start: try Self.finiteFloats(given.x0, count: parameterCount, "x0"), rowCount: rows)
        let testRows = unsafe try checked(given.test_row_count, in: 0...Self.mostCount, "test_row_count")
        testRowCount = testRows == 0 ? nil : testRows
        if unsafe given.labels != nil { labels = unsafe try Self.finiteFloats(given.labels, count: rows, "labels") }

        let layerCount = unsafe try checked(given.layer_count, in: 0...parameterCount, "layer_count")
        let sizes = unsafe Array(try buffer(given.layer_sizes, count: layerCount, "layer_sizes"))
        if !sizes.isEmpty {
            layers = try sizes.map { size throws(InputError) in try checked(size, in: 1...parameterCount, "layer_sizes")
            }
            let sum = sizes.reduce(0, +)
            if sum != parameterCount {
                throw InputError(at: "layer_sizes", found: "a sum of \(sum)", expected: "\(parameterCount) parameters")
            }
        }
        if unsafe given.max_rows != 0 { mostRows = unsafe try checked(given.max_rows, in: 1...Int.max, "max_rows") }
        let step = unsafe given.step_size
        let isPositiveFloat = Float(step).isNormal && step > 0
        guard step == 0 || isPositiveFloat else {
            throw InputError(at: "step_size", found: "\(step)", expected: "a positive number that a float can hold")
        }
        stepSize = step == 0 ? nil : step
    }

    private static func finiteFloats(
        _ pointer: UnsafePointer<Float>?, count: Int, _ name: String
    ) throws(InputError) -> [Float] {
        let fewestFloatsForMemoryCheck = 1 << 20
        if count >= fewestFloatsForMemoryCheck {
            var estimate = MemoryEstimate()
            estimate.add(MemoryLayout<Float>.size, times: count)
            try estimate.requireFit(at: name, "\(count) floats")
        }
        let floats = unsafe Array(try buffer(pointer, count: count, name))
        guard let index = floats.firstIndex(where: { !$0.isFinite }) else { return floats }
        throw InputError(at: "\(name)[\(index)]", found: "\(floats[index])", expected: "a finite number")
    }
}
