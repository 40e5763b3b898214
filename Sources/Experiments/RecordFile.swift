// Saves the records of an experiment while it runs, so that they survive the process. The main thread uses it.

package import Measurement
internal import Platform
package import Reporting

/// A file that is replaced atomically with all records so far.
package final class RecordFile {
    private let path: String
    private let environment: RunEnvironment
    private let arrange: (_ series: [[RunRecord]]) -> RunRecords
    private let started = monotonicNanoseconds()
    private var savingNanoseconds: UInt64 = 0
    /// Gets the first error of `saveIfCheap`. Later writes are still tried.
    package var onFailure: ((any Error) -> Void)?

    /// `arrange` orders the series of seeds as the file has them.
    package init(_ path: String, _ environment: RunEnvironment, arrange: @escaping ([[RunRecord]]) -> RunRecords) {
        self.path = path
        self.environment = environment
        self.arrange = arrange
    }

    func save(_ series: [[RunRecord]]) throws { try arrange(series).write(environment, to: path) }

    /// Each write has all records, so writing may take at most 0.5 s plus a tenth of the time. Beyond that, this does
    /// nothing and returns false.
    func saveIfCheap(_ series: @autoclosure () -> [[RunRecord]]) -> Bool {
        let now = monotonicNanoseconds()
        guard savingNanoseconds <= 500_000_000 + (now - started) / 10 else { return false }
        do { try save(series()) } catch { onFailure.take()?(error) }
        savingNanoseconds += monotonicNanoseconds() - now
        return true
    }
}
