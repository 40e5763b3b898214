// Formats the predictions of `relaxed predict`, a line for each row. The main thread calls it, and it formats on all
// cores.

import Datasets
import Kernels
package import Platform

extension Predictions {
    /// The predictions as text, a line for each row. `field` formats the name of a class. `separator` stands between
    /// the numbers for the classes; the values of a regression always have blanks.
    package func lines(as form: PredictionForm, separator: Unicode.Scalar, field: (String) -> String) -> BlockText {
        if hasClasses(as: form) { return lines(names: classes.map { field($0.printable) }) }
        let isOneFloatPerRow = form != .probabilities && outputs == 1 && doubles.isEmpty
        if isOneFloatPerRow { return Self.lines(of: floats) }
        return lines(ofNumbersAs: form, separator: meaning == .values ? " " : separator)
    }

    private static func lines(of values: [Float]) -> BlockText {
        unsafe BlockText(lines: values.count, mostBytesPerLine: FloatText.mostBytes + 1) { rows, text in
            unsafe values.withUnsafeBufferPointer { values in
                let ofRows = unsafe UnsafeBufferPointer(rebasing: values[rows])
                unsafe FloatText.writeLines(ofRows, columns: 1, hasLastBlank: false, to: &text)
            }
        }
    }

    /// Each number gets the fewest digits that parse back to it. A score is printed as a `Float` if that is exact.
    private func lines(ofNumbersAs form: PredictionForm, separator: Unicode.Scalar) -> BlockText {
        unsafe BlockText(lines: rowCount, mostBytesPerLine: outputs * (FloatText.mostDoubleBytes + 1)) { rows, text in
            var numbers = [Double](repeating: 0, count: outputs)
            for row in rows {
                unsafe writeNumbers(ofRow: row, as: form, to: &numbers)
                for (k, number) in numbers.enumerated() {
                    if form != .probabilities, Double(Float(number)) == number {
                        unsafe FloatText.write(Float(number), to: &text)
                    } else {
                        unsafe FloatText.write(number, to: &text)
                    }
                    unsafe text.put(k + 1 < outputs ? separator : "\n")
                }
            }
        }
    }

    /// A line for each row with the name of its class.
    private func lines(names: [String]) -> BlockText {
        // Join the names into one array. With an array per name, the threads would contend for their reference counts.
        let bytes = names.flatMap { Array(($0 + "\n").utf8) }
        // The line of class k is bytes[starts[k]..<starts[k + 1]].
        let starts = names.reduce(into: [0]) { starts, name in starts.append(starts.last! + name.utf8.count + 1) }
        let most = 1 + (names.map(\.utf8.count).max() ?? 0)
        return unsafe BlockText(lines: rowCount, mostBytesPerLine: most) { rows, text in
            for row in rows {
                let k = chosenClass(ofRow: row)
                for place in starts[k]..<starts[k + 1] {
                    unsafe text.pointee = bytes[place]
                    unsafe text += 1
                }
            }
        }
    }
}
