// Allocates and fills the buffers of ranks. The coordinator's thread uses it.

internal import Messaging
public import Platform

extension RankWorker {
    /// Adds `number` vectors of zeros to `buffers`. They have `count` floats, by default as many as x.
    ///
    /// For `MessageAlgorithm.prepare`. Buffers that are allocated there count when the run is checked for fitting into
    /// memory, and take none before that.
    public func allocate(_ number: Int, count: Int? = nil) throws(InputError) {
        for _ in 0..<number { buffers.append(try Vector(count: count ?? x.count)) }
    }
}

extension Vector {
    /// Copies the parameters from `first` on, as many as the vector has room for.
    func begin(at parameters: [Float], from first: Int = 0) {
        withMutableSpan { for i in $0.indices { $0[i] = parameters[first + i] } }
    }
}
