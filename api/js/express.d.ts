// import 'stead/express' declares request.state. Declare it yourself instead to give it a type.
export {}

declare global {
  namespace Express {
    interface Request {
      /** The value of the key's state, after stead.middleware. */
      state: any
    }
  }
}
