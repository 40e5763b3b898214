// Defines codecs whose vector length can change from call to call. Only one thread at a time uses an instance.

/// A codec for vectors of varying length, such as the elements that a sparsifier keeps.
public protocol ResizableCodec: Codec {
    /// Sets `count` for the next call. It must not exceed the length that the codec was created with. Allocates no
    /// memory.
    func resize(to count: Int)
}
